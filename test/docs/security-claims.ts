/** The tests that check the claims of docs/security.md, by its sections: the file and the title of each. */
export const SECURITY_TESTS: Readonly<Record<string, readonly (readonly [string, string])[]>> = {
  API: [
    ["test/api/operator-rules.test.ts", "has an entry for every field"],
    ["test/api/transport.test.ts", "restricts its socket to owner and group"],
    ["test/api/listener.test.ts", "explains why a host is invalid"],
    ["test/api/listener.test.ts", "serves TCP only to clients with a certificate of its CA"],
    ["test/api/access.long.test.ts", "finds each route with the right of its row"],
    [
      "test/api/access.long.test.ts",
      "may do what their role allows, and are told whom to ask for more",
    ],
    [
      "test/api/access.long.test.ts",
      "gain no host privileges through a service, but may keep its existing ones",
    ],
    [
      "test/api/access.long.test.ts",
      "gain no privileges through a release's gates, or by aborting a release",
    ],
    ["test/api/access.long.test.ts", "see and change only objects with their label"],
    ["test/worker/data/load-image.test.ts", "gets no layer of an image that the team may not use"],
    [
      "test/api/rights/image-digests.long.test.ts",
      "reach no member of another team through any route that reads",
    ],
    [
      "test/api/rights/ownership.long.test.ts",
      "keep other teams out of their stack and their names, before anything is written",
    ],
    [
      "test/system/revocation.long.test.ts",
      "closes what depends on a project that goes to another team, and nothing else",
    ],
    [
      "test/system/revocation.long.test.ts",
      "closes what a lowered role, a revoked role or a removed token has allowed",
    ],
    [
      "test/system/revocation.long.test.ts",
      "ends logins and sessions with the last role, so they do not get the next one of that name",
    ],
    [
      "test/system/revocation.long.test.ts",
      "records what users of the socket claim as unverified, and ignores the claims of others",
    ],
    ["test/api/rights/ownership.long.test.ts", "give no operator a raw connection to the engine"],
    ["test/api/rights/ownership.long.test.ts", "withhold the stack's files from viewers"],
    ["test/api/rights/hidden-values.test.ts", "reach no viewer through any route"],
    ["test/api/rights/hidden-values.test.ts", "has no text that nobody has classified"],
    ["test/api/rights/hidden-values.test.ts", "cannot be guessed with a filter"],
    ["test/api/rights/hidden-values.test.ts", "are not replaced when a viewer's copy is sent back"],
    [
      "test/manager/metric/read-metric.test.ts",
      "rejects redirects, unexpected statuses and oversized replies",
    ],
    ["test/manager/changes/change-record.test.ts", "is identical on all managers, hashes included"],
    ["test/manager/changes/change-record.test.ts", "detects a modified or deleted line"],
    [
      "test/manager/control/secrets-configs.test.ts",
      "are stored with their data, which is never returned",
    ],
    [
      "test/manager/control/clusters.test.ts",
      "never shows a private key, but shows the join tokens",
    ],
    [
      "test/cli/dashboard.test.ts",
      "exchanges its link once, for a cookie that only this page gets",
    ],
    [
      "test/cli/dashboard.test.ts",
      "refuses requests without the session, and those of other sites and host names",
    ],
    [
      "test/node/dashboard-login.long.test.ts",
      "needs both the cookie and the key, which are new at each login",
    ],
    [
      "test/node/dashboard-login.long.test.ts",
      "gives a provider's admin no program token, which would outlast their removal there",
    ],
    ["test/cli/dashboard-terminal.test.ts", "accepts connections only from the page"],
    ["test/node/dashboard.test.ts", "refuses remote access without TLS"],
    ["test/node/dashboard.test.ts", "serves only requests with a session on its port"],
    ["test/node/dashboard.test.ts", "applies changes of the access file to open sessions"],
    [
      "test/manager/task-access/task-access.test.ts",
      "records every use in an audit log, without data or values",
    ],
    ["test/manager/task-access/task-access.test.ts", "refuses access that it cannot record"],
  ],
  "Managers and workers": [
    ["test/ca/authorize.test.ts", "has exactly one permission row per RPC"],
    ["test/ca/authorize.test.ts", "grants each kind of caller only what its row allows"],
    ["test/ca/signer.test.ts", "certifies the stored role, not the requested one"],
    ["test/manager/dispatcher/dispatcher.test.ts", "ignores reports about another node's task"],
    ["test/manager/logs/broker.test.ts", "lets a node publish only logs of its own tasks"],
    ["test/manager/dispatcher/dispatcher.test.ts", "rejects unknown nodes and invalid session ids"],
    [
      "test/manager/dispatcher/assignment-set.test.ts",
      "removes deleted tasks, and a secret with its last task",
    ],
    [
      "test/ca/authorize.test.ts",
      "treats foreign nodes, removed nodes and expired certificates as anonymous",
    ],
    [
      "test/ca/rotation.test.ts",
      "moves a cluster to another root while old and new certificates trust each other",
    ],
    [
      "test/ca/rotation.test.ts",
      "replaces a node's trusted roots at the end, and keeps its certificate",
    ],
  ],
  "Network between nodes": [
    [
      "test/system/revocation.long.test.ts",
      "admits workers for 24 hours, and is not the swarm's own",
    ],
    [
      "test/worker/data/transfer-port.test.ts",
      "admits only the named node of the cluster with its grant, and only once",
    ],
    ["test/worker/data/transfer-port.test.ts", "sends only to the named node"],
    [
      "test/worker/data/transfer-port.test.ts",
      "refuses a grant that has expired, or whose session has ended",
    ],
    ["test/proto/node-tls.test.ts", "uses TLS 1.3, and rejects versions before 1.2"],
    ["test/proto/node-tls.test.ts", "rejects an expired certificate, and one from another CA"],
    [
      "test/proto/node-tls.test.ts",
      "rejects servers of another CA, and servers that are not managers",
    ],
    ["test/ca/join.test.ts", "rejects a manager whose root does not match the token"],
    ["test/manager/control/join-tokens.test.ts", "enforce their use limit under concurrent joins"],
    [
      "test/manager/control/join-tokens.test.ts",
      "have the format of the cluster's tokens, and are stored as a digest that is never shown",
    ],
    [
      "test/raft/shell/transport/grpc-transport.long.test.ts",
      "rejects messages that claim another sender",
    ],
    [
      "test/docker/network/tunnel.test.ts",
      "carries an encrypted overlay without plain text on the wire",
    ],
    ["test/docker/network/tunnel.test.ts", "accepts the overlay's packets only from the tunnel"],
    [
      "test/docker/network/tunnel.test.ts",
      "ends a removed node's access, and takes a new one at its address",
    ],
    ["test/docker/network/tunnel.test.ts", "sends nothing to a node without a key"],
    [
      "test/docker/network/tunnel.test.ts",
      "does not return to plain text after a restart without the tunnel",
    ],
    [
      "test/worker/network/tunnel-plan.test.ts",
      "may send only from their addresses on the shared overlays that use it",
    ],
    [
      "test/worker/network/tunnel-plan.test.ts",
      "is stored for its owner alone, kept, and replaced if damaged",
    ],
    [
      "test/manager/scheduler/filters.test.ts",
      "keeps tasks of encrypted overlays off nodes that cannot encrypt, and says why",
    ],
    [
      "test/manager/overlay-encryption.test.ts",
      "is kept by later writes beside an older manager, and keeps another from joining",
    ],
  ],
  Tasks: [
    [
      "test/worker/runtime/process/sandbox.test.ts",
      "cannot read the secrets and configs of another task of the same user",
    ],
    [
      "test/worker/runtime/process/sandbox.test.ts",
      "gets no other account, however that is written",
    ],
    [
      "test/worker/runtime/process/sandbox.test.ts",
      "sees its own processes only, and none of them outlives it",
    ],
    [
      "test/worker/runtime/process/sandbox.test.ts",
      "sees no host files in its root, and cannot change the machine",
    ],
    ["test/worker/runtime/process/sandbox.test.ts", "has only the requested capabilities"],
    [
      "test/worker/runtime/process/process-runtime.test.ts",
      "runs as another user, who alone can read the secrets, when sandboxed",
    ],
    [
      "test/worker/network/names/name-server.test.ts",
      "refuses clients that are not tasks on the overlay",
    ],
    [
      "test/docker/network/kernel-plane.test.ts",
      "prevents a task from entering another overlay with its own VXLAN packets",
    ],
    [
      "test/docker/network/kernel-plane.test.ts",
      "carries nothing but published ports on the ingress network",
    ],
  ],
  "Disks and backups": [
    [
      "test/raft/shell/snapshots/file-snapshot-store.test.ts",
      "makes its files private to the owner, and encrypts their content",
    ],
    [
      "test/raft/shell/keys/keyring.test.ts",
      "opens only with its key when locked, and does not expose the data keys",
    ],
    ["test/raft/shell/log/level-log-store.long.test.ts", "refuses a flipped bit in the middle"],
    ["test/raft/shell/log/level-log-store.long.test.ts", "refuses an old copy of the database"],
    [
      "test/ca/key-store.test.ts",
      "makes the key readable only by its owner, and uses swarm mode's file names",
    ],
    [
      "test/ca/key-store.test.ts",
      "seals the key with the current unlock key, and stores it in clear without one",
    ],
    [
      "test/lib/proved-file.test.ts",
      "gets its name after it was read back, and is private to its owner",
    ],
    [
      "test/contract/sealed-stream.long.test.ts",
      "opens only with its passphrase, even if that is typed in another form",
    ],
  ],
};
