# The image of exporter and SQL server. `make lake-image` runs the script `stage` and hands
# its directory over as the context. CA certificates are in the programs.
FROM scratch
COPY exporter countinghouse-sql /
COPY lib /lib
COPY --chown=65532:65532 tmp /tmp
USER 65532:65532
