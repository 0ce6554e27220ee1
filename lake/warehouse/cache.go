package warehouse

import (
	"container/list"
	"sync"
)

const (
	// cachedFilesMax bounds the files that a process keeps of the manifests that it has opened. Each takes a kilobyte.
	cachedFilesMax = 1 << 15
	// A manifest with more files than cachedManifestMax is read each time. The exporter splits it.
	cachedManifestMax = cachedFilesMax / 4
)

// opened serves all lakes of the process, so that its bound does not depend on their number.
var opened = manifestCache{byManifest: make(map[*Manifest]*list.Element)}

// manifestCache drops the manifest that was not used for the longest time.
type manifestCache struct {
	mu         sync.Mutex
	byManifest map[*Manifest]*list.Element
	used       list.List // of cachedManifest, the most recent last
	files      int       // Invariant: the sum over used, and at most cachedFilesMax.
}

type cachedManifest struct {
	manifest *Manifest
	files    []File
}

func (c *manifestCache) find(m *Manifest) (files []File, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.byManifest[m]
	if e == nil {
		return nil, false
	}
	c.used.MoveToBack(e)
	return e.Value.(cachedManifest).files, true
}

func (c *manifestCache) keep(m *Manifest, files []File) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(m)
	if len(files) == 0 {
		return
	}
	for c.files+len(files) > cachedFilesMax {
		c.remove(c.used.Front().Value.(cachedManifest).manifest)
	}
	c.byManifest[m] = c.used.PushBack(cachedManifest{m, files})
	c.files += len(files)
}

func (c *manifestCache) drop(m *Manifest) { c.keep(m, nil) }

func (c *manifestCache) remove(m *Manifest) {
	if e := c.byManifest[m]; e != nil {
		c.files -= len(c.used.Remove(e).(cachedManifest).files)
		delete(c.byManifest, m)
	}
}
