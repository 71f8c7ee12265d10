/** The tests that check the claims of docs/security.md, by its sections: the file and the title of each. */
export const SECURITY_TESTS: Readonly<Record<string, readonly (readonly [string, string])[]>> = {
  API: [
    ["test/api/transport.test.ts", "keeps its socket from everybody but owner and group"],
    ["test/api/listener.test.ts", "says what is wrong with a host"],
    ["test/api/listener.test.ts", "serves TCP only to clients with a certificate of its CA"],
    ["test/api/access.test.ts", "has a row for every route, and none besides"],
    ["test/api/access.test.ts", "may do what their role says, and are told whom to ask for more"],
    [
      "test/api/access.test.ts",
      "get no power over a node by way of a service, but may keep what it has",
    ],
    ["test/api/access.test.ts", "get no power by way of a release's gates, nor by aborting one"],
    ["test/api/access.test.ts", "see and change only what has their label"],
    [
      "test/manager/metric/read-metric.test.ts",
      "follows no redirect, and takes no other status and no endless reply",
    ],
    ["test/manager/changes/change-record.test.ts", "is alike on all managers, hashes included"],
    ["test/manager/changes/change-record.test.ts", "shows where a line was changed or taken out"],
    [
      "test/manager/control/secrets-configs.test.ts",
      "are stored with their data, which no answer ever shows",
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
    ["test/cli/dashboard-terminal.test.ts", "is for the page only"],
    ["test/node/dashboard.test.ts", "is never reached without TLS from other machines"],
    ["test/node/dashboard.test.ts", "answers nothing on its port but the requests of a session"],
    ["test/node/dashboard.test.ts", "follows the access file within a session"],
    [
      "test/manager/task-access/task-access.test.ts",
      "notes every use in a file of its own, but no data and no values",
    ],
    ["test/manager/task-access/task-access.test.ts", "does nothing that it cannot note"],
  ],
  "Managers and workers": [
    ["test/ca/authorize.test.ts", "has a row for every RPC and none besides"],
    [
      "test/ca/authorize.test.ts",
      "permits each kind of caller what its row says, and nothing else",
    ],
    ["test/ca/signer.test.ts", "certifies the role that is stored, not the one that was asked for"],
    ["test/manager/dispatcher/dispatcher.test.ts", "refuses reports about another node's task"],
    ["test/manager/logs/broker.test.ts", "lets a node speak for itself and its own tasks only"],
    [
      "test/manager/dispatcher/dispatcher.test.ts",
      "refuses a node that is no member, and a session that is not the node's",
    ],
    [
      "test/manager/dispatcher/assignment-set.test.ts",
      "takes a secret back with its last user, and a task that is gone",
    ],
    [
      "test/ca/authorize.test.ts",
      "takes for a stranger: another cluster's node, a removed one, an expired certificate",
    ],
    [
      "test/ca/rotation.test.ts",
      "moves a cluster to another root while old and new certificates trust each other",
    ],
    [
      "test/ca/rotation.test.ts",
      "ends on a node with the new roots in place of the old, and the certificate it had",
    ],
  ],
  "Network between nodes": [
    ["test/proto/node-tls.test.ts", "speaks TLS 1.3 and refuses what is older than 1.2"],
    [
      "test/proto/node-tls.test.ts",
      "does not believe a certificate of another CA, or one that expired",
    ],
    [
      "test/proto/node-tls.test.ts",
      "refuses servers of another CA, and servers that are no managers",
    ],
    ["test/ca/join.test.ts", "does not talk to a manager with another root than the token's"],
    [
      "test/manager/control/join-tokens.test.ts",
      "admit as many nodes as they say, however many ask at once",
    ],
    [
      "test/manager/control/join-tokens.test.ts",
      "have the form of the cluster's own, and are kept as a digest that nobody is shown",
    ],
    [
      "test/raft/shell/transport/grpc-transport.test.ts",
      "does not believe messages that name another sender",
    ],
    [
      "test/docker/network/encrypted-overlay.ts",
      "carries connections and pings, of which the wire shows nothing",
    ],
    [
      "test/docker/network/encrypted-overlay.ts",
      "sends nothing in plain text when its interfaces are changed by others",
    ],
    [
      "test/docker/network/encrypted-overlay.ts",
      "takes nothing that was not encrypted, not even from its own nodes",
    ],
    [
      "test/manager/scheduler/filters.test.ts",
      "keeps tasks of encrypted overlays off nodes that cannot encrypt, and says why",
    ],
    [
      "test/worker/network/encryption/refusal.test.ts",
      "refuses tasks of an encrypted overlay, with the reason",
    ],
    [
      "test/worker/network/encryption/relay.test.ts",
      "take nothing from other nodes, of this cluster or another",
    ],
    [
      "test/worker/network/encryption/relay.test.ts",
      "reach nothing but the overlays that the nodes share",
    ],
    [
      "test/docker/network/encrypted-overlay.ts",
      "takes no packets from other users of a node, even if they may use low ports",
    ],
    [
      "test/docker/network/encrypted-overlay.ts",
      "leads no packets to the port of a relay that has ended",
    ],
    [
      "test/manager/dispatcher/dispatcher.test.ts",
      "gives the keys of encrypted overlays only to nodes whose kernel encrypts one",
    ],
    [
      "test/worker/network/encryption/esp-reconciler.test.ts",
      "passes keys on standard input only, and keeps them out of errors",
    ],
  ],
  Tasks: [
    [
      "test/worker/runtime/process/sandbox.test.ts",
      "sees its own processes only, and none of them outlives it",
    ],
    [
      "test/worker/runtime/process/sandbox.test.ts",
      "finds nothing of the host in its root, and cannot change the machine",
    ],
    [
      "test/worker/runtime/process/sandbox.test.ts",
      "has the capabilities that it asks for, and never more",
    ],
    [
      "test/worker/runtime/process/process-runtime.test.ts",
      "runs as another user, who alone can read the secrets, where it is set apart",
    ],
    [
      "test/worker/network/names/name-server.test.ts",
      "refuses those who are no task on the overlay",
    ],
    [
      "test/docker/network/kernel-plane.test.ts",
      "lets no task get into another overlay by VXLAN packets of its own",
    ],
    [
      "test/docker/network/kernel-plane.test.ts",
      "carries nothing but published ports on the ingress network",
    ],
  ],
  "Disks and backups": [
    [
      "test/raft/shell/snapshots/file-snapshot-store.test.ts",
      "keeps files to their owner, and shows nothing of their content",
    ],
    [
      "test/raft/shell/keys/keyring.test.ts",
      "opens a locked one only with its key, and does not show the data keys",
    ],
    ["test/raft/shell/log/level-log-store.test.ts", "refuses a flipped bit in the middle"],
    ["test/raft/shell/log/level-log-store.test.ts", "refuses an old copy of the database"],
    ["test/ca/key-store.test.ts", "keeps the key to its owner, under swarm mode's file names"],
    [
      "test/ca/key-store.test.ts",
      "has the key sealed by the unlock key of the moment, and in clear when there is none",
    ],
    [
      "test/lib/proved-file.test.ts",
      "has its name once it was read back, and is for its owner alone",
    ],
    [
      "test/lib/sealed-stream.test.ts",
      "opens with no other passphrase, and with the same one typed another way",
    ],
  ],
};
