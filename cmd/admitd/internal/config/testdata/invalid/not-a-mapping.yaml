# line 2: expected settings such as log_level: info
- data
