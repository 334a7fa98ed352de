# line 2: drain_delay: expected a duration such as 30s or 1h30m, got "soon"
drain_delay: soon
