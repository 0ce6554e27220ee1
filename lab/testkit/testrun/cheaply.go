package main

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// memoryDir is a file system in memory.
	memoryDir = "/dev/shm"
	// memoryBytesMin is the free space with which the tests' files go there. In a container it often has only 64 MiB.
	memoryBytesMin = 6 << 30
	// timerSlack is how late the kernel may end a sleep. Its default is 50 µs.
	timerSlack = 500 * time.Microsecond
)

// lessGarbageCollection returns an environment in which compiler and tests spend memory to save processor time.
func lessGarbageCollection() []string {
	if os.Getenv("GOGC") != "" {
		return nil
	}
	return []string{"GOGC=400"}
}

// wakeLessOften lets the kernel gather the wake-ups of all programs that this one starts. The runtime of each Go program
// polls with sleeps of 20 µs, which is costly on a virtual machine. A child inherits the setting of the thread that starts it.
func wakeLessOften() {
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0) // if it fails, the tests only cost more
}

// filesInMemory returns an environment in which temporary files cost no disk writes. The quick tests lose nothing by that: they
// kill processes, and simulate power failures themselves. The other targets use the real disk.
func filesInMemory() []string {
	if os.Getenv("TMPDIR") != "" || !hasRoomForPrograms(memoryDir, memoryBytesMin) {
		return nil
	}
	return []string{"TMPDIR=" + memoryDir}
}

func hasRoomForPrograms(dir string, freeBytesMin uint64) bool {
	var fs unix.Statfs_t
	if unix.Access(dir, unix.W_OK) != nil || unix.Statfs(dir, &fs) != nil {
		return false
	}
	return fs.Flags&unix.ST_NOEXEC == 0 && fs.Bavail*uint64(fs.Bsize) >= freeBytesMin
}
