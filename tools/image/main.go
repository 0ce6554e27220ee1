// Command image puts programs into one container image for several platforms, as an
// OCI image layout, and pushes it if asked to. The same programs give the same image, byte
// for byte. Each platform's image has a bill of materials (CycloneDX) of each program in
// /sbom.
package main

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// user is the user and group that run the programs; the operator and the chart use it too.
const user = 65532

func main() {
	out := flag.String("out", "", "directory of the OCI image layout, which is replaced (required)")
	version := flag.String("version", "", "version of the programs, for their bills of materials (required)")
	push := flag.String("push", "", "reference to push the image to, such as registry.example/countinghouse:v1")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "image --out DIR --version VERSION [--push REFERENCE] OS-ARCH-DIR…: each directory, such as linux-arm64, has the programs of a platform")
		flag.PrintDefaults()
	}
	flag.Parse()
	if *out == "" || *version == "" || flag.NArg() == 0 {
		flag.Usage()
		os.Exit(2)
	}
	if err := run(*out, *version, *push, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func run(out, version, push string, dirs []string) error {
	index, err := build(version, dirs)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(out); err != nil {
		return err
	}
	if _, err := layout.Write(out, index); err != nil {
		return err
	}
	digest, err := index.Digest()
	if err != nil {
		return err
	}
	fmt.Printf("%s: %s\n", out, digest)
	if push == "" {
		return nil
	}
	ref, err := name.ParseReference(push)
	if err != nil {
		return fmt.Errorf("--push: %w", err)
	}
	return remote.WriteIndex(ref, index, remote.WithAuthFromKeychain(authn.DefaultKeychain))
}

// build returns an image index with one image for each directory.
func build(version string, dirs []string) (v1.ImageIndex, error) {
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for _, dir := range dirs {
		platform, ok := strings.CutPrefix(filepath.Base(dir), "linux-")
		if !ok {
			return nil, fmt.Errorf("%s: name the directory linux-ARCH", dir)
		}
		image, err := imageOf(version, dir, v1.Platform{OS: "linux", Architecture: platform})
		if err != nil {
			return nil, err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{
			Add: image, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: platform}},
		})
	}
	return index, nil
}

func imageOf(version, dir string, platform v1.Platform) (v1.Image, error) {
	text, err := layer(version, dir)
	if err != nil {
		return nil, err
	}
	l, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(text)), nil }, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	image, err := mutate.AppendLayers(mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON), l)
	if err != nil {
		return nil, err
	}
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	config = config.DeepCopy()
	config.OS, config.Architecture, config.Config.User = platform.OS, platform.Architecture, fmt.Sprintf("%d:%[1]d", user)
	return mutate.ConfigFile(image, config)
}

// layer returns a tar file with the contents of a directory. The files at its top are programs, and get bills of
// materials. Any user may write to tmp and data. Nothing in the tar file depends on the time or on who builds it.
func layer(version, dir string) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	add := func(name string, mode int64, text []byte) error {
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: mode, Size: int64(len(text)), Format: tar.FormatPAX}); err != nil {
			return err
		}
		_, err := w.Write(text)
		return err
	}
	programs := 0
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error { // in lexical order
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", dir, err)
		case name == "tmp", name == "data":
			return w.WriteHeader(&tar.Header{Name: name + "/", Typeflag: tar.TypeDir, Mode: 0o1777, Format: tar.FormatPAX})
		case e.IsDir():
			return nil
		}
		path := filepath.Join(dir, name)
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if err := add(name, 0o755, text); err != nil || name != e.Name() {
			return err
		}
		programs++
		bill, err := materials(version, path)
		if err != nil {
			return err
		}
		return add("sbom/"+name+".cdx.json", 0o644, bill)
	})
	if err != nil {
		return nil, err
	}
	if programs == 0 {
		return nil, fmt.Errorf("%s has no programs", dir)
	}
	err = w.Close() // writes the end of the archive
	return out.Bytes(), err
}

// materials returns a program's bill of materials, made from the module list that Go embeds in the binary.
func materials(version, path string) ([]byte, error) {
	cmd := exec.Command("go", "tool", "cyclonedx-gomod", "bin", "-json", "-noserial", "-version", version, path)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	text, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("materials of %s: %w: %s", path, err, &stderr)
	}
	var bill map[string]any
	if err := json.Unmarshal(text, &bill); err != nil {
		return nil, err
	}
	if metadata, ok := bill["metadata"].(map[string]any); ok {
		delete(metadata, "timestamp")
		delete(metadata, "tools") // has hashes of the generator, which differ from machine to machine
	}
	return json.MarshalIndent(bill, "", " ")
}
