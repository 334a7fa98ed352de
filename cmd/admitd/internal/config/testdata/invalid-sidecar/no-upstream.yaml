# upstream: is required
upstream: []
