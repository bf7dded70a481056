version: v2
modules:
  - path: .
lint:
  use:
    - STANDARD
    - COMMENTS
breaking:
  use:
    - FILE
  except:
    # The release had no language options. A test checks that the Java options state the names that protoc derived.
    - FILE_SAME_GO_PACKAGE
    - FILE_SAME_JAVA_OUTER_CLASSNAME
    - FILE_SAME_JAVA_PACKAGE
  ignore_only:
    # 0.11.0 serves `MirrorService.Follow`, but never calls it. Delete this entry when 0.12.0 is the last release.
    RPC_NO_DELETE:
      - forebay/store/v1/mirror.proto
    # `QueueDeclaration.durable` has become optional. Delete this entry too when 0.12.0 is the last release.
    FIELD_SAME_CARDINALITY:
      - forebay/store/v1/store.proto
