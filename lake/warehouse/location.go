package warehouse

import (
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Location turns user input into the location of a lake, as its metadata spells it. Users may give a directory by its
// path. Only a file URL has escapes: a path and an S3 prefix are taken as they are.
func Location(s string) (string, error) {
	scheme, rest, isURL := strings.Cut(s, "://")
	bucket, _, _ := strings.Cut(rest, "/")
	dir, local := LocalPath(s)
	switch {
	case s == "":
		return "", errors.New("no lake is named: use a directory or s3://BUCKET/PREFIX")
	case strings.EqualFold(scheme, "s3") && bucket != "" && !strings.ContainsAny(bucket, " %?#"):
		if !isText(rest) {
			return "", fmt.Errorf("lake %q: use a prefix in UTF-8, without control characters", s)
		}
		return "s3://" + strings.TrimRight(rest, "/"), nil
	case local:
	case isURL:
		return "", fmt.Errorf("lake %q: use a directory or s3://BUCKET/PREFIX", s)
	default:
		dir = s
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	return spelled(dir), nil
}

// LocalPath returns the path on this machine of a lake's root or file. It returns false for an object in a bucket.
func LocalPath(location string) (path string, local bool) {
	if strings.HasPrefix(location, "/") {
		return location, true
	}
	scheme, path, _ := strings.Cut(location, ":")
	if path = strings.TrimPrefix(path, "//"); !strings.EqualFold(scheme, "file") || !strings.HasPrefix(path, "/") {
		return "", false
	}
	if unescaped, err := url.PathUnescape(path); err == nil {
		return unescaped, true
	}
	return path, true
}

// spelled returns the location of an absolute path. pyiceberg and Java's engines decode no escapes in a location, and
// iceberg-go does. So a path that a URL would have to escape for iceberg-go gets no scheme, and all take it literally.
func spelled(path string) string {
	switch {
	case !isText(path): // the metadata is JSON, and cannot hold it otherwise
		return (&url.URL{Scheme: "file", Path: path}).String()
	case strings.ContainsAny(path, "%#?"):
		return path
	}
	return "file://" + path
}

// respelled returns a location without the escapes that releases up to 155ac92 have put into the path of a directory.
func respelled(location string) string {
	if path, local := LocalPath(location); local && strings.Contains(location, "%") {
		return spelled(path)
	}
	return location
}

func isText(s string) bool { return utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl) }

// samePlace compares two locations, however they are spelled.
func samePlace(a, b string) bool { return placeOf(a) == placeOf(b) }

// placeOf returns a path, or a bucket and a key. Other engines may spell the scheme s3a or s3n.
func placeOf(location string) string {
	if path, local := LocalPath(location); local {
		location = path
	} else if _, object, is := strings.Cut(location, "://"); is {
		location = object
	}
	return strings.TrimRight(location, "/")
}

// pathOrURL returns the path of a location in a directory, and any other location as it is.
func pathOrURL(location string) string {
	if path, local := LocalPath(location); local {
		return path
	}
	return location
}
