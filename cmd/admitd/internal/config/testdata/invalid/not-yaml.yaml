# did not find expected
data: [unclosed
