# 2:8: expected at least one test
tests: []
