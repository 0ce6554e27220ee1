package main

import (
	"fmt"
	"os"
	"slices"

	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/pluginpb"
)

// patchResponse applies a file to the documents in a plugin's response. The file says what a .proto file cannot.
func patchResponse(encoded []byte, path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var patch yaml.Node
	if err := yaml.Unmarshal(text, &patch); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	response := new(pluginpb.CodeGeneratorResponse)
	if err := proto.Unmarshal(encoded, response); err != nil {
		return nil, err
	}
	for _, file := range response.File {
		var document yaml.Node
		if err := yaml.Unmarshal([]byte(file.GetContent()), &document); err != nil {
			return nil, err
		}
		merge(document.Content[0], patch.Content[0])
		patched, err := yaml.Marshal(&document)
		if err != nil {
			return nil, err
		}
		file.Content = new(string(patched))
	}
	return proto.Marshal(response)
}

// merge follows RFC 7396: mappings are merged, null deletes, and any other value replaces. In addition, a mapping applies to a
// list of parameters as if that were a mapping by their names.
func merge(into, patch *yaml.Node) {
	if patch.Kind != yaml.MappingNode || into.Kind == yaml.ScalarNode {
		*into = *patch
		return
	}
	for pair := range slices.Chunk(patch.Content, 2) {
		key, value := pair[0], pair[1]
		begin, end := find(into, key.Value)
		switch {
		case value.Tag == "!!null":
			into.Content = slices.Delete(into.Content, begin, end)
		case begin < end:
			merge(into.Content[end-1], value)
		case into.Kind == yaml.SequenceNode:
			into.Content = append(into.Content, value)
		default:
			into.Content = append(into.Content, key, value)
		}
	}
}

// find returns the part of a node's content that has a name. It is empty if there is none.
func find(in *yaml.Node, name string) (begin, end int) {
	for i, child := range in.Content {
		if in.Kind == yaml.MappingNode && i%2 == 0 && child.Value == name {
			return i, i + 2
		}
		var parameter struct{ Name string }
		if in.Kind == yaml.SequenceNode && child.Decode(&parameter) == nil && parameter.Name == name {
			return i, i + 1
		}
	}
	return 0, 0
}
