# data: is required
data: ""
