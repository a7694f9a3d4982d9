version: v2
modules:
  - path: proto
    excludes:
      - proto/third_party
  - path: proto/third_party
lint:
  use:
    - STANDARD
  except:
    # AWS names its operations and their answers: CreateRestApi answers a RestApi, GetRestApi too.
    - RPC_RESPONSE_STANDARD_NAME
    - RPC_REQUEST_RESPONSE_UNIQUE
    # The services carry AWS's names.
    - SERVICE_SUFFIX
  ignore:
    - proto/third_party
breaking:
  use:
    # What is sent or stored stays, and so do the services.
    - PACKAGE
