# The lake's image, built inside Docker, so that the host needs neither Go nor Linux. compose.yaml uses it.
ARG GO_IMAGE=golang:1.27-bookworm
FROM ${GO_IMAGE} AS build
WORKDIR /source
COPY . .
# The flags name each package as it is compiled, and leave out debug information, which only slows the build.
RUN GOFLAGS="-v -gcflags=all=-dwarf=false" GOTOOLCHAIN=auto lake/stage /image && go clean -cache

FROM scratch
COPY --from=build /image /
USER 65532:65532
