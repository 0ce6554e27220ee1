// Command openapi is a protoc plugin for make generate. It adds the routes of package rest to its request, and passes
// that on to the plugin that its arguments name.
package main

import (
	"bytes"
	"io"
	"log"
	"os"
	"os/exec"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"

	"github.com/countinghouse/countinghouse/gateways/internal/rest"
)

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: openapi PLUGIN [ARGUMENT...]")
	}
	if err := run(exec.Command(os.Args[1], os.Args[2:]...)); err != nil {
		log.Fatal(err)
	}
}

func run(plugin *exec.Cmd) error {
	b, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	req := new(pluginpb.CodeGeneratorRequest)
	if err := proto.Unmarshal(b, req); err != nil {
		return err
	}
	for _, file := range req.ProtoFile {
		rest.Annotate(file)
		if file.GetPackage() == "countinghouse.feed.v1" {
			prefixTypes(file, "Feed")
		}
	}
	if b, err = proto.Marshal(req); err != nil {
		return err
	}
	plugin.Stdin, plugin.Stdout, plugin.Stderr = bytes.NewReader(b), os.Stdout, os.Stderr
	return plugin.Run()
}

// prefixTypes renames a file's messages, because an OpenAPI document has only one namespace.
func prefixTypes(file *descriptorpb.FileDescriptorProto, prefix string) {
	scope := "." + file.GetPackage() + "."
	rename := func(reference *string) { *reference = scope + prefix + strings.TrimPrefix(*reference, scope) }
	for _, message := range file.MessageType {
		*message.Name = prefix + *message.Name
		for _, field := range message.Field {
			if field.GetType() == descriptorpb.FieldDescriptorProto_TYPE_MESSAGE {
				rename(field.TypeName)
			}
		}
	}
	for _, service := range file.Service {
		for _, method := range service.Method {
			rename(method.InputType)
			rename(method.OutputType)
		}
	}
}
