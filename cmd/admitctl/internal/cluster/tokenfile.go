package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/admitd/admit/internal/auth/tokens"
)

// editTokens atomically replaces the text of a tokens file with the result of edit, and returns all the entries
// that it then has. It keeps the file's mode and owner, and symbolic links to it.
func (a *app) editTokens(ctx context.Context, file string, create bool, edit func(text string) (string, error)) (*tokens.Set, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	locked, info, err := lockTokens(ctx, file, create)
	if err != nil {
		return nil, fmt.Errorf("edit the tokens: %w", err)
	}
	defer locked.Close()
	text, err := tokens.Read(file)
	if err != nil {
		return nil, err
	}
	if text, err = edit(text); err != nil {
		return nil, err
	}
	set, err := tokens.Parse(file, text)
	if err != nil {
		return nil, err
	}
	err = replaceFile(file, func(tmp *os.File) error {
		// A node that runs as another user must still be able to read the file.
		owner := info.Sys().(*syscall.Stat_t)
		if err := errors.Join(tmp.Chown(int(owner.Uid), int(owner.Gid)), tmp.Chmod(info.Mode().Perm())); err != nil {
			return fmt.Errorf("cannot keep the owner and mode of %s; run this as its owner or root: %w", file, err)
		}
		_, err := tmp.WriteString(text)
		return err
	})
	return set, err
}

// lockTokens takes an exclusive lock on a tokens file. Closing the returned file releases the lock.
func lockTokens(ctx context.Context, file string, create bool) (*os.File, fs.FileInfo, error) {
	flag := os.O_RDWR
	if create {
		flag |= os.O_CREATE
	}
	for {
		f, err := os.OpenFile(file, flag, 0o600)
		if err != nil {
			return nil, nil, err
		}
		info, err := tryLock(f)
		if err == nil {
			return f, info, nil
		}
		_ = f.Close() // nothing was written
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, nil, err
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return nil, nil, fmt.Errorf("%s is locked by another process; try again", file)
		}
	}
}

// tryLock returns EWOULDBLOCK if another editor holds the file or has replaced it since it was opened.
func tryLock(f *os.File) (fs.FileInfo, error) {
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
	}
	opened, err := f.Stat()
	if err != nil {
		return nil, err
	}
	current, err := os.Stat(f.Name())
	switch {
	case err != nil:
		return nil, err
	case !os.SameFile(opened, current):
		return nil, syscall.EWOULDBLOCK
	case !current.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file", f.Name())
	}
	return current, nil
}
