# line 3: data is given twice
data: a
data: b
