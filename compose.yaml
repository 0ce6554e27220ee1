# `docker compose up` builds Countinghouse from this checkout, and runs `countinghouse up` with its data on a volume.
services:
  up:
    build:
      context: .
      dockerfile: source.Dockerfile
      args: [GO_IMAGE] # another image with Go and g++, if that variable is set
    # The log of the first start shows the keys, and commands that use them. For other machines, take 127.0.0.1 out of the ports,
    # and put this machine's name in its place in --allow-host.
    command: [/countinghouse, up, --dir, /data, --host, 0.0.0.0, --allow-host, 127.0.0.1, --allow-host, up]
    ports: ["127.0.0.1:7070-7072:7070-7072"]
    volumes: ["data:/data"]
    restart: unless-stopped
    stop_grace_period: 1m # a stop completes the backup

  # An exchange with a market that moves, its page and its APIs: what `make playground` runs.
  #
  #     make images && docker compose up playground
  #
  # It listens on this machine's loopback only. You can kill the processes that it names from outside. Needs Linux.
  playground:
    profiles: [playground]
    image: ${IMAGE:-countinghouse:dev}
    command: [/countinghouse, playground, --allow-user, all] # it runs as another user than you, and its market is made up
    network_mode: host
    pid: host
    tmpfs: ["/tmp:mode=1777"] # all data, until it ends
    stop_grace_period: 1m

volumes:
  data:
