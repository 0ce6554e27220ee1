// Command openapi is a protoc plugin for make generate. It adds the routes of package rest to its request, and passes
// that on to the plugin that its arguments name.
package main

import (
	"bytes"
	"flag"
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
	patch := flag.String("patch", "", "a YAML `file` with changes to the document, as a JSON merge patch")
	flag.Parse()
	if flag.NArg() == 0 {
		log.Fatal("usage: openapi [-patch FILE] PLUGIN [ARGUMENT...]")
	}
	if err := run(exec.Command(flag.Arg(0), flag.Args()[1:]...), *patch); err != nil {
		log.Fatal(err)
	}
}

func run(plugin *exec.Cmd, patch string) error {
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
		switch file.GetPackage() {
		case "countinghouse.feed.v1":
			prefixTypes(file, "Feed")
		case "countinghouse.sidecar.v1":
			prefixTypes(file, "Sidecar")
		}
	}
	if b, err = proto.Marshal(req); err != nil {
		return err
	}
	plugin.Stdin, plugin.Stderr = bytes.NewReader(b), os.Stderr
	b, err = plugin.Output()
	if err == nil && patch != "" {
		b, err = patchResponse(b, patch)
	}
	if err != nil {
		return err
	}
	_, err = os.Stdout.Write(b)
	return err
}

// prefixTypes renames a file's messages, because an OpenAPI document has only one namespace.
func prefixTypes(file *descriptorpb.FileDescriptorProto, prefix string) {
	scope := "." + file.GetPackage() + "."
	rename := func(reference *string) { *reference = scope + prefix + strings.TrimPrefix(*reference, scope) }
	for _, message := range file.MessageType {
		*message.Name = prefix + *message.Name
		for _, field := range message.Field {
			isWithinMessage := strings.Contains(strings.TrimPrefix(field.GetTypeName(), scope), ".")
			if field.GetType() == descriptorpb.FieldDescriptorProto_TYPE_MESSAGE || isWithinMessage {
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
