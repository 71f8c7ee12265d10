# Tests of code that can lose data or grant access, which are too slow for `npm test`. .ci/run runs them, and the part
# `long` of .ci/release leaves them out. The slowest come first.
SAFETY_TESTS=(
  test/api/rights/matrix.long.test.ts
  test/golden/whole-node.long.test.ts
  test/golden/released-project.long.test.ts
  test/shapes/volumes.long.test.ts
  test/system/{volume-story,kept-sets}.long.test.ts
  test/system/offsite.long.test.ts
  test/manager/backups/offsite-trees.long.test.ts
  test/programs/restic.long.test.ts
  test/system/going-back.long.test.ts
  test/system/rolled-back-manager.long.test.ts
  test/raft/core/chaos.long.test.ts
  test/shapes/{every-operation,intents,lost-node,shared-data}.long.test.ts
  test/manager/backups/{tree-sets,offsite,operations,drills,swarm-schedule,files,transfer}.long.test.ts
  test/raft/shell/{raft-node,transport/grpc-transport,log/level-log-store,offline/offline,going-back}.long.test.ts
  test/compliance/process.long.test.ts
  test/cli/{node-retire,invite}.long.test.ts
  test/cli/{project-edits,stack-rollback,compose-images,compose-run,up,update-order}.long.test.ts
  test/api/{rights/ownership,stack-commit,access,stack-edit,sites}.long.test.ts
  test/contract/sealed-stream.long.test.ts
  test/golden/released-state.long.test.ts
  test/node/{swarmd,member,damaged-state,dashboard-login,known-providers}.long.test.ts
  test/manager/handovers.long.test.ts
  test/model/data/copy-transitions.long.test.ts
  test/cli/{project-files,project-rollbacks,site-options,compose-stop,service-guards}.long.test.ts
)
