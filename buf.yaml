version: v2
modules:
  - path: .
    includes:
      - storagenode/storagepb
      - exchange/exchangepb
      - recorder/recorderpb
      - feedpb
      - feed/lakepb
      - sidecarpb
      - exchange/checkpoint/checkpointpb
lint:
  use:
    - MINIMAL
  except:
    - PACKAGE_DIRECTORY_MATCH
  # Pair, Takeover and Sites keep the exchange's package, because that is their name on the wire.
  ignore_only:
    PACKAGE_SAME_DIRECTORY:
      - exchange/exchangepb
      - recorder/recorderpb
