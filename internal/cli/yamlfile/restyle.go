package yamlfile

import (
	"bytes"
	"errors"

	"go.yaml.in/yaml/v3"
)

// Restyle returns the document changed with the comments, the order of fields and the styles of old. Items of lists are
// matched by their value, or by their field "name" or "id".
func Restyle(changed, old []byte) ([]byte, error) {
	var was, is yaml.Node
	if err := errors.Join(yaml.Unmarshal(old, &was), yaml.Unmarshal(changed, &is)); err != nil {
		return nil, err
	}
	restyle(&is, &was)
	var out bytes.Buffer
	e := yaml.NewEncoder(&out)
	e.SetIndent(2)
	err := errors.Join(e.Encode(&is), e.Close())
	return out.Bytes(), err
}

func restyle(is, was *yaml.Node) {
	is.HeadComment, is.LineComment, is.FootComment = was.HeadComment, was.LineComment, was.FootComment
	if is.Kind != was.Kind {
		return
	}
	if is.Style == 0 { // a scalar keeps the quotes that it needs
		is.Style = was.Style & (yaml.FlowStyle | yaml.DoubleQuotedStyle | yaml.SingleQuotedStyle)
	}
	switch is.Kind {
	case yaml.DocumentNode:
		restyle(is.Content[0], was.Content[0])
	case yaml.MappingNode:
		restyleFields(is, was)
	case yaml.SequenceNode:
		restyleItems(is, was)
	}
}

func restyleFields(is, was *yaml.Node) {
	placed := 0
	for i := 0; i < len(was.Content); i += 2 {
		for j := placed; j < len(is.Content); j += 2 {
			if is.Content[j].Value != was.Content[i].Value {
				continue
			}
			for k := range 2 { // key and value
				restyle(is.Content[j+k], was.Content[i+k])
				is.Content[placed+k], is.Content[j+k] = is.Content[j+k], is.Content[placed+k]
			}
			placed += 2
			break
		}
	}
}

func restyleItems(is, was *yaml.Node) {
	items := make(map[string]*yaml.Node, len(was.Content))
	for _, item := range was.Content {
		items[itemName(item)] = item
	}
	for _, item := range is.Content {
		if same := items[itemName(item)]; same != nil {
			restyle(item, same)
		} else if len(was.Content) > 0 {
			restyle(item, was.Content[0])
			uncomment(item)
		}
	}
}

func itemName(item *yaml.Node) string {
	for i := 0; item.Kind == yaml.MappingNode && i < len(item.Content); i += 2 {
		if key := item.Content[i].Value; key == "name" || key == "id" {
			return item.Content[i+1].Value
		}
	}
	return item.Value
}

func uncomment(n *yaml.Node) {
	n.HeadComment, n.LineComment, n.FootComment = "", "", ""
	for _, part := range n.Content {
		uncomment(part)
	}
}
