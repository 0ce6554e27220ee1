package main

import (
	"os"

	"golang.org/x/sys/unix"
)

const (
	// memoryDir is a file system in memory.
	memoryDir = "/dev/shm"
	// memoryBytesMin is the free space with which the tests' files go there. In a container it often has only 64 MiB.
	memoryBytesMin = 6 << 30
)

// lessGarbageCollection returns an environment in which tests spend memory to save processor time.
func lessGarbageCollection() []string {
	if os.Getenv("GOGC") != "" {
		return nil
	}
	return []string{"GOGC=400"}
}

// filesInMemory returns an environment in which temporary files cost no disk writes. The quick tests lose nothing by that: they
// kill processes, and simulate power failures themselves. The other targets use the real disk.
func filesInMemory() []string {
	if os.Getenv("TMPDIR") != "" || !hasRoomForPrograms(memoryDir) {
		return nil
	}
	return []string{"TMPDIR=" + memoryDir}
}

func hasRoomForPrograms(dir string) bool {
	var fs unix.Statfs_t
	if unix.Access(dir, unix.W_OK) != nil || unix.Statfs(dir, &fs) != nil {
		return false
	}
	return fs.Flags&unix.ST_NOEXEC == 0 && fs.Bavail*uint64(fs.Bsize) >= memoryBytesMin
}
