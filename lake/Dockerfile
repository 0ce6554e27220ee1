# The image of exporter, SQL server and `countinghouse up`. `make lake-image` runs the script `stage` and hands
# its directory over as the context. CA certificates are in the programs.
FROM scratch
COPY . /
USER 65532:65532
