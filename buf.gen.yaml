version: v2
plugins:
  - local: bin/tools/protoc-gen-go
    out: proto
    opt: paths=source_relative
  - local: bin/tools/protoc-gen-go-grpc
    out: proto
    opt: paths=source_relative
  # What is sent and stored most has code of its own, which takes a third of the time that
  # reflection does.
  - local: bin/tools/protoc-gen-go-vtproto
    out: proto
    opt: [paths=source_relative, features=marshal+size+unmarshal]
    types: [admit.v1.AdmissionService, admit.v1.DueWorkService, admit.v1.SessionService, admit.v1alpha1, admit.storage.v1]
