/** The label of a task that runs on another node than its slot's local volumes. Its value is the name of that node. */
export const LEFT_VOLUMES_LABEL = "skep.volumes-left-on";

/** The label of a task whose slot has written to its bind mounts on other nodes. Its value has their names, the latest last. */
export const LEFT_DIRECTORIES_LABEL = "skep.directories-left-on";

/** The label of a task that the stop rule holds back, with the reason. */
export const WAITS_FOR_LABEL = "skep.waits-for";

/** The label of a task that has no node yet, and may run only on the one with its data. Its value is that node's ID. */
export const AWAITED_NODE_LABEL = "skep.awaited-node";

/** The label with the name of the team that owns an object. */
export const TEAM_LABEL = "skep.team";

/** `true` on a network, secret or config that every team may use. */
export const SHARED_LABEL = "skep.shared";

/** The label with the name of the stack that an object belongs to. */
export const STACK_LABEL = "com.docker.stack.namespace";

/** On the service of a one-off task: the stack, or the service without one, whose writable files it shares. */
export const FILES_OF_LABEL = "skep.files-of";

/** On the service of a one-off task that has started and goes on without a client: the name of the service that it is a run of. */
export const DETACHED_LABEL = "skep.detached-run-of";

/** Beside {@link DETACHED_LABEL}: the service is removed also if its task fails. */
export const DETACHED_RM_LABEL = "skep.detached-run-rm";

/** Label that keeps the image as the file names it; the spec may have it with its digest. */
export const IMAGE_LABEL = "com.docker.stack.image";

/** Label that lists the services that a service waits for. */
export const DEPENDS_LABEL = "skep.depends-on";

/** The label of a task whose volumes have other options than its spec. Its value has their names, separated by commas. */
export const OUTDATED_VOLUMES_LABEL = "skep.outdated-volumes";

/** The label for the cron expression of a job; further ones begin with it and a dot. */
export const SCHEDULE_LABEL = "skep.schedule";

/** The label of the config with the Compose files of a stack. Its value counts the deployments with other files. */
export const STACK_FILES_LABEL = "skep.stack-files";

/** On the swarm's spec: `wait` or `start-empty`. Without it, replicas wait for the node with their data unless their service opts out. */
export const VOLUME_POLICY_LABEL = "skep.volume-policy";

/** Swarm mode's labels that identify the task of a container. They are also the details of its log lines. */
export const TASK_ID_LABEL = "com.docker.swarm.task.id";
export const NODE_ID_LABEL = "com.docker.swarm.node.id";
export const SERVICE_ID_LABEL = "com.docker.swarm.service.id";

/** Marks placeholders for the networks that exist on every node, without the allocator. They can be referred to, but are not listed. */
export const PREDEFINED_LABEL = "com.docker.swarm.predefined";

/** On a service, and on its containers in the engine: `VARIABLE=TARGET,…`. */
export const SECRET_ENV_LABEL = "skep.secret-env";

/** On each service of a stack that is in Compose mode. */
export const COMPOSE_LABEL = "skep.compose";

/** Compose's label with the name of a container's project. */
export const COMPOSE_PROJECT_LABEL = "com.docker.compose.project";
/** `true` on a service that a user has stopped. */
export const STOPPED_LABEL = "skep.stopped";

/** On a service: the targets of bind mounts that hold data, whatever their paths suggest. Separated by commas. */
export const DATA_LABEL = "skep.data";

/** On a service of a stack that was renamed: the first name it had, after which the volumes of its images are named. */
export const FORMER_NAME_LABEL = "com.docker.stack.former-name";

/** On a database server: the services that may run another server on its files, separated by commas. Its own name stands for its replicas, and `*` for all. */
export const SHARES_DATA_LABEL = "com.docker.stack.shares-data-with";

/** On a service of a stack: the bind sources that are created if no node has them. */
export const CREATE_PATHS_LABEL = "com.docker.stack.create-paths";

/** Among a task's copy of those labels: the paths that the leader lets this task create. */
export const MAY_CREATE_LABEL = "com.docker.stack.may-create";

/** The paths in one of these two labels, where colons separate them. */
export function createdPaths(
  labels: Readonly<Record<string, string>> | null | undefined,
  label = CREATE_PATHS_LABEL,
): string[] {
  return (labels?.[label] ?? "").split(":").filter(Boolean);
}

/** On a container of a service: the targets of the secrets that it may write to, as a JSON array. */
export const WRITABLE_SECRETS_LABEL = "skep.writable-secrets";

/** On a container of a service: the directories that replace its tmpfs mounts, as a JSON array. */
export const DIRECTORIES_LABEL = "skep.read-only-directories";

/** The label of a task whose writable secrets have been changed on its node. Its value has their targets, as a JSON array. */
export const CHANGED_FILES_LABEL = "skep.changed-files";

/** The label of a task whose node has changes of a writable secret that the task lacks. Its value has the files' names, as a JSON array. */
export const SET_ASIDE_FILES_LABEL = "skep.set-aside-files";

/** `true` on a node: builds for clients run there, and on no node without it. */
export const BUILDER_LABEL = "skep.builder";
