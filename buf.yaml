version: v2
modules:
  - path: .
    includes:
      - storagenode/storagepb
      - exchange/exchangepb
      - feedpb
      - sidecarpb
      - exchange/checkpoint/checkpointpb
lint:
  use:
    - MINIMAL
  except:
    - PACKAGE_DIRECTORY_MATCH
