# backup_interval: is 0s, must be at least 1s
backup_dir: /backups
backup_interval: 0s
