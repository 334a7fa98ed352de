package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// CheckNewCluster returns an error if dir has backups of a cluster other than clusterID, which is about to be founded
// in the directory data. They show that the node had data, and an empty cluster would renew every quota.
func CheckNewCluster(dir, data, clusterID string) error {
	if dir == "" {
		return nil
	}
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("look for an earlier cluster's backups in backup_dir: %w", err)
	}
	var newest string
	var newestAt time.Time
	for _, f := range files {
		name, isBackup := strings.CutPrefix(f.Name(), "admit-")
		at, err := time.Parse(timeLayout+suffix, name[strings.LastIndex(name, "-")+1:])
		if isBackup && err == nil && !strings.HasPrefix(name, clusterID+"-") && at.After(newestAt) {
			newest, newestAt = f.Name(), at
		}
	}
	if newest == "" {
		return nil
	}
	return fmt.Errorf("%s has no cluster's data, but backup_dir has another cluster's backups. Mount the data volume, or stop the nodes and run "+
		"`admitd restore --data %s %s` on one of them, with an empty directory. To found a new cluster on purpose, move the backups out of %s or set another backup_dir",
		data, data, filepath.Join(dir, newest), dir)
}
