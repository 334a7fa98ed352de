# traces_ratio: is 1.5, must be from 0 to 1
traces_ratio: 1.5
