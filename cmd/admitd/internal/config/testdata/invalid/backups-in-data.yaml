# backup_dir: "d/backups" is in the data directory, which a restore replaces; choose one outside it
data: d
backup_dir: d/backups
