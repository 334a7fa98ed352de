# backup_keep: is 0, must be at least 1
backup_dir: /backups
backup_keep: 0
