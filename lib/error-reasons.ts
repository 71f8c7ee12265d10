/**
 * The kind of cause, which distinguishes errors with the same code. "With `name`" below means that the error's details
 * also have the field `name`. Sorted.
 */
export type ErrorReason =
  | "already-member"
  /** With `name`, a short name, and the `id` of the service or task that it also means. */
  | "ambiguous-name"
  /** An off-site repository refuses to delete. */
  | "append-only"
  | "bad-join-token"
  | "bad-unlock-key"
  /** Another operation on the object has not ended yet. */
  | "busy"
  /** With `service`, which a rollback could not bring back. */
  | "cannot-return"
  /** With `name`: the data that a restore has replaced is not known, or cannot be reached. */
  | "cannot-undo"
  | "certificate-expired"
  | "certificate-not-yet-valid"
  /** The certificate does not lead to a trusted root, or names no node. */
  | "certificate-untrusted"
  /** With `kind` and `name`: a volume or the data of a node has changed, or a replica has started on it, during the operation. */
  | "changed-meanwhile"
  /** Two options, fields or flags exclude each other. */
  | "conflicting-options"
  /** A backup is damaged, and a reader has already tried to record that. */
  | "damage-seen"
  /** With `file`, a stored file that has the wrong content. */
  | "damaged-file"
  /** With `name`, the volume that has the data that a mount is meant to have. */
  | "data-elsewhere"
  /** With `name`: a backup or a restore has covered only a part of its data. */
  | "data-left-out"
  /** With `name`, the services or replicas that may need the data. */
  | "data-needed"
  | "dependency-cycle"
  | "drill-failed"
  /** The Docker Engine does not answer, and the request has changed nothing. */
  | "engine-silent"
  /** The node's Docker Engine lacks what the task asks for. */
  | "engine-too-old"
  | "file-missing"
  /** A file cannot be read, or is damaged. */
  | "file-unreadable"
  /** With `name`: a restore has replaced only some volumes of that replica. */
  | "half-restored"
  /** The field cannot be changed once the object exists. */
  | "immutable"
  /** A service still needs what would be removed or taken. */
  | "in-use"
  | "invalid-name"
  /** The value has the right type, but is not allowed. With `field`, if one is known. */
  | "invalid-value"
  /** With `name`, a sidecar, which cannot be handled apart from its service. */
  | "is-sidecar"
  /** The private key is not that of the certificate. */
  | "key-mismatch"
  /** The node's key needs an unlock key, or another one. */
  | "key-sealed"
  /** A fixed limit on a count, a size or a depth, which no smaller request avoids. */
  | "limit-exceeded"
  | "locked"
  /** With `name`, a service that does not exist, and for which the tasks of a start or restart would wait. */
  | "missing-dependency"
  /** A required field, option or flag is not given. */
  | "missing-field"
  /** With `kind`. */
  | "name-taken"
  /** Only an admin may give a service these settings, or change a service that has them. */
  | "needs-admin"
  | "no-advertise-address"
  /** With `name`, the volume. */
  | "no-backup"
  /** No Compose file was named, and the folder has none. */
  | "no-compose-file"
  | "no-earlier-deployment"
  /** A setting would have no effect. */
  | "no-effect"
  /** The off-site repository was read, and has no copy that suits. */
  | "no-offsite-copy"
  | "no-previous-spec"
  /** A manager cannot certify itself: its Raft state is missing, or does not have this node. */
  | "no-raft-state"
  /** The caller is known, but has no role. */
  | "no-role"
  | "no-running-task"
  /** With `name`: all backups of that volume that were asked for are damaged. */
  | "no-sound-backup"
  /** With `name`: the node does not have that volume, or no node has that replica's data. */
  | "no-such-copy"
  /** With `kind` and `name`. */
  | "no-such-object"
  | "node-is-manager"
  /** A task on the node may still write to shared storage, and its successor would start. */
  | "node-may-write"
  | "node-not-down"
  /** The node is starting, or joining a swarm. */
  | "node-starting"
  /** A passphrase was given for a file that is not encrypted. */
  | "not-encrypted"
  /** An admin has not given the caller's team this domain or address. */
  | "not-granted"
  /** With `field`, which a manager cannot store until it is upgraded. */
  | "not-storable-yet"
  /** Skep does not support the setting, or not in this place. */
  | "not-supported"
  /** With `path`, a file with bytes that are invalid in its encoding. */
  | "not-text"
  /** A deployment or rollback may cost data, and has questions that only the user can answer. */
  | "open-questions"
  /** The object belongs to another team, or lacks the label to which the caller is limited. */
  | "other-owner"
  /**
   * With `name`, a stack under whose name this Compose project is or was deployed, and which has the project's data.
   */
  | "other-stack"
  /** The request was sent, and may or may not have taken effect. */
  | "outcome-unknown"
  /** With `name`: the copy of that volume has been superseded. */
  | "outdated-copy"
  /** A path is not inside one local volume. */
  | "outside-volumes"
  /** This manager's state differs from that of the majority. */
  | "outvoted"
  /** The request has had no effect, and may be repeated after the time in `Retry-After`. */
  | "overloaded"
  /** Volumes were not read within the time for which their tasks may be paused. */
  | "pause-too-long"
  | "pull-failed"
  /** Without the manager `name`, too few reachable managers would remain. */
  | "quorum-needed"
  | "quota-exceeded"
  /** The history of changes that a manager keeps fails its verification. */
  | "record-altered"
  /** The last attempt has failed, and the next one is scheduled. */
  | "retry-pending"
  /** With `name`, a volume or path to which two servers or tasks would write at once. */
  | "second-writer"
  /**
   * With `name`, a service whose site (a path of a domain) would lose the password or IP allowlist that it inherits
   * from a path above it.
   */
  | "site-protects"
  /** Another service has the site, or the swarm has no proxy. */
  | "site-unavailable"
  /** An earlier release kept this stack's record in configs, and the leader has not converted them yet. */
  | "stack-unconverted"
  | "subnet-overlaps"
  /** A text cannot be parsed. */
  | "syntax"
  /** Another run of the command has taken over the work. */
  | "taken-over"
  /** The request, or its transaction, exceeds a limit of size. Smaller parts of it may succeed. */
  | "too-large"
  /** With `name`: several nodes may have that replica's data. */
  | "unclear-copy"
  /** A file refers to a service, file or variable that does not exist. */
  | "undefined-reference"
  /** The chosen builder would not build the image correctly. */
  | "unfit-builder"
  | "unknown-field"
  /** The server, or its leader, does not know the route or the kind of request. */
  | "unknown-request"
  /** A rollback would return to a release that had failed or had not run. */
  | "unproven-release"
  /** With `name`: that replica cannot run on the node. */
  | "unsuitable-node"
  /** A node, a manager or a client is older than the oldest release that a running swarm may contain. */
  | "unsupported-release"
  /** A rollback would rely on a stack's record of its previous release, which somebody else has written. */
  | "untrusted-record"
  /** Whether a service needs the data cannot be determined, so it is kept. */
  | "use-unknown"
  /** The request has timed out, and the node keeps working on it, as on a join. */
  | "work-continues"
  /** The file is not of the expected kind, or is incomplete. */
  | "wrong-format"
  /** A list, a mapping or a single value is given where another is expected. */
  | "wrong-type";
