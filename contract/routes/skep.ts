/** Skep's own routes. Each comment is the route's text in the API reference, and begins with its operation ID. */
import type * as Access from "../api/access-types.ts";
import type { ArchiveRequest } from "../api/archive-types.ts";
import type * as Data from "../api/data-types.ts";
import type { IntentRequest, RecordedIntent } from "../api/intent-types.ts";
import type { Receiver } from "../api/notify-types.ts";
import type { Offsite, OffsiteContents, OffsiteRequest } from "../api/offsite-types.ts";
import type * as Oidc from "../api/oidc-types.ts";
import type { QuotaRequest } from "../api/quotas.ts";
import type * as Ask from "../api/request-types.ts";
import type { RolloutQuery, ServiceRollout } from "../api/rollout-types.ts";
import type { ServiceRequest } from "../api/service-types.ts";
import type * as Skep from "../api/skep-types.ts";
import type * as Records from "../api/stack-record-types.ts";
import type * as Stack from "../api/stack-types.ts";
import type { AddressPool, Network } from "../api/types.ts";
import { ADMIN, operate, route, view, orMembers } from "./route.ts";
import type * as Sites from "../sites/site-types.ts";

type Get<Response, Query = {}> = { query: Query; response: Response };
type Post<Body, Response, Query = {}> = { query: Query; body: Body; response: Response };
type OnVolume<Body> = { query: Ask.VolumeQuery; body: Body };
type NotifyGrant = { Address: string; Remove?: boolean };

const VIEW_ALL = view("everything");
const ADMIN_OR_OWNER = orMembers(ADMIN, operate("team"));
/** For routes that consist of other requests, each of which is checked separately. */
const COMPOSITE = operate("common");

export const SKEP_ROUTES = {
  /** getOpenApi: This API as an OpenAPI 3.1 document. */
  "GET /skep/v1/openapi.json": route<Get<object>>(view("common")),
  /** getHealth: The findings that the caller may see. Probes of disks and managers are reused for 15 s, unless `fresh` is set. With `grouped`, what only follows from another finding, such as a node that is down, is a part of that. */
  "GET /skep/v1/health": route<Get<Skep.Health, { fresh?: boolean; grouped?: boolean }>>(
    view("common"),
    "dashboard",
    "slow",
  ),
  /** getCaller: Who the caller is, and what they may do. */
  "GET /skep/v1/whoami": route<Get<Skep.Caller>>(view("common"), "dashboard"),
  /** createDashboardLink: A one-time link to the dashboard, with the caller's rights. `Origin` is how the browser reaches the node, such as `https://swarm.example.com`. */
  "POST /skep/v1/dashboard/links": route<Post<{ Origin?: string }, { URL: string }>>(
    view("common"),
    201,
  ),
  /** listChanges: The record of changes. */
  "GET /skep/v1/changes": route<Get<Skep.Changes, Ask.ChangesQuery>>(operate("team"), "dashboard"),
  /** getUsage: Recent resource usage of all tasks, or of the team's. */
  "GET /skep/v1/usage": route<Get<Skep.Usage>>(view("team"), "dashboard"),

  /** listStacks: The records of stacks, without their files and removed services. */
  "GET /skep/v1/stacks": route<Get<readonly Records.StackRecord[]>>(view("common"), "dashboard"),
  /** getStack: The record of a stack. */
  "GET /skep/v1/stacks/:name": route<Get<Records.FoundStack>>(operate("common")),
  /** commitStack: Changes the services of a stack and its record at once, or nothing, as the caller has planned it. To deploy Compose files, use `POST /skep/v1/stacks/{name}`. It fails with `update out of sequence` if a version has changed. */
  "POST /skep/v1/stacks/:name/commit": route<Post<Records.StackCommit, Records.StackCommitted>>(
    COMPOSITE,
    "traced",
  ),
  /** planStack: What a deployment would change. With `problems`, errors in the files are the response instead of a refusal. */
  "POST /skep/v1/stacks/:name/plan": route<
    Post<
      Stack.StackRequest,
      Stack.PlannedStack | Stack.StackProblems | Stack.UnansweredPlan,
      { problems?: boolean }
    >
  >(COMPOSITE, "dashboard", "untimed", "project"),
  /** deployStack: Deploys a stack, and does not wait for its tasks. Only a request with `Local` may get questions or a plan instead. */
  "POST /skep/v1/stacks/:name": route<
    Post<Stack.StackRequest, Stack.DeployedStack | Stack.DeferredStack | Stack.UnansweredStack>
  >(COMPOSITE, "dashboard", "untimed", "project"),
  /** removeStack: Removes a stack. Each service waits until those that depend on it have stopped, unless `detach` is set. */
  "DELETE /skep/v1/stacks/:name": route<Get<Stack.StackReport, { detach?: boolean }>>(
    COMPOSITE,
    "dashboard",
    "untimed",
  ),
  /** rollBackStack: Returns a stack to the release that last served well, and does not wait for its tasks. Without `Planned`, it only plans that. */
  "POST /skep/v1/stacks/:name/rollback": route<Post<Stack.RollbackRequest, Stack.StackRollback>>(
    COMPOSITE,
    "dashboard",
    "untimed",
  ),
  /** getStackFiles: The Compose files that a stack was deployed from. */
  "GET /skep/v1/stacks/:name/files": route<Get<Stack.StackFiles>>(COMPOSITE, "dashboard"),

  /** recordIntent: Stops, starts, restarts or removes services in the order of their dependencies. The managers finish that after the response, and each service's `Intent` shows how far it is. */
  "POST /skep/v1/intents": route<Post<IntentRequest, RecordedIntent>>(COMPOSITE, "dashboard"),
  /** planService: The effects of creating a service, or of updating the service `id`. With `check`, the spec is only validated. */
  "POST /skep/v1/services/plan": route<
    Post<ServiceRequest, Skep.ServicePlan, { id?: string; check?: boolean }>
  >(operate("common", "plan")),
  /** listRevisions: The current and earlier specs of a service. */
  "GET /skep/v1/services/:id/history": route<Get<Skep.Revisions>>(view("service"), "dashboard"),
  /** explainScale: How the autoscaler would scale a service now, and its latest steps. */
  "GET /skep/v1/services/:id/autoscale": route<Get<Skep.LoadScaling>>(view("service")),
  /** getServiceUsage: Recent resource usage of a service's tasks. */
  "GET /skep/v1/services/:id/usage": route<Get<Skep.Usage>>(view("service"), "dashboard"),
  /** continueUpdate: Continues an update that is paused or waits. */
  "POST /skep/v1/services/:id/continue": route<Get<{}, Ask.SeenQuery>>(
    operate("service"),
    "dashboard",
  ),
  /** pauseUpdate: Pauses the update that is in progress. */
  "POST /skep/v1/services/:id/pause": route<Get<{}, Ask.SeenQuery>>(
    operate("service"),
    "dashboard",
  ),
  /** abortUpdate: Rolls back the update that is in progress. */
  "POST /skep/v1/services/:id/abort": route<Get<{}, Ask.SeenQuery>>(
    operate("service", "previous"),
    "dashboard",
  ),
  /** runCommand: Runs a command in a one-off task with the service's spec. */
  "POST /skep/v1/services/:id/run": route<{ body: Ask.RunRequest }>(
    operate("service", "command"),
    "upgrades",
    "untimed",
  ),
  /** runSpec: Runs a one-off task from a spec, with the volumes of the service that has its name, and neither creates nor changes that service. It needs the rights for both. */
  "POST /skep/v1/services/run": route<{ body: Ask.SpecRunRequest }>(
    COMPOSITE,
    "upgrades",
    "untimed",
  ),
  /** moveReplica: Moves a replica with its local volumes. */
  "POST /skep/v1/services/:id/move": route<{ query: Ask.SeenQuery; body: Ask.MoveRequest }>(
    orMembers(operate("everything"), operate("service")),
    "dashboard",
    "upgrades",
  ),
  /** backUpService: Backs up the volumes of a service now, as its schedule would. */
  "POST /skep/v1/services/:id/backup": route<{ body: { Force?: boolean } }>(
    orMembers(ADMIN, operate("service")),
    "dashboard",
    "upgrades",
  ),
  /** backUpStack: Backs up the volumes of all services of a stack, also of removed ones. It fails at the end if it has left data out. */
  "POST /skep/v1/stacks/:name/backup": route<{ body: { Force?: boolean } }>(
    ADMIN_OR_OWNER,
    "dashboard",
    "upgrades",
  ),
  /** restoreService: Restores a set of scheduled backups over the volumes of a service. */
  "POST /skep/v1/services/:id/restore": route<{ body: Ask.RestoreServiceRequest }>(
    orMembers(ADMIN, operate("service")),
    "upgrades",
  ),
  /** readSetFiles: Sends a line of JSON for each file of a set, with `Path`, `Type`, `Size`, `ModifiedAt` and `Set`, or the files as an archive. */
  "POST /skep/v1/services/:id/read-files": route<{ body: Ask.ReadFilesRequest }>(
    orMembers(ADMIN, operate("service")),
    "upgrades",
  ),
  /** restoreSetFiles: Restores a file or folder of a set into its volume, while the service runs. */
  "POST /skep/v1/services/:id/restore-files": route<{ body: Ask.RestoreFilesRequest }>(
    orMembers(ADMIN, operate("service")),
    "upgrades",
  ),
  /** drillService: Restores the latest sets of a service into scratch volumes, and runs its check on them. */
  "POST /skep/v1/services/:id/drill": route(orMembers(ADMIN, operate("service")), "upgrades"),
  /** planMove: What moving the replica `slot` to `node` would copy and leave. */
  "GET /skep/v1/services/:id/move-plan": route<
    Get<Data.MovesPlan, { slot?: Ask.Count; node?: string }>
  >(orMembers(VIEW_ALL, view("service")), "untimed"),
  /** rebalance: Moves tasks to the nodes that the scheduler would choose now. */
  "POST /skep/v1/services/rebalance": route<Post<Ask.RebalanceRequest, Skep.Moves>>(
    operate("everything"),
  ),
  /** listRollouts: Whether the rollouts of some services are over, and what delays them. */
  "GET /skep/v1/rollouts": route<Get<readonly ServiceRollout[], RolloutQuery>>(
    view("common"),
    "dashboard",
  ),
  /** listMoves: The state of the moves of a rebalance, for all `services` or some. */
  "GET /skep/v1/moves": route<Get<Skep.Moves, { services?: Ask.Refs }>>(VIEW_ALL),

  /** explainTask: Why a task runs on its node, or what each node lacks for it. `node` asks about one node. */
  "GET /skep/v1/tasks/:id/why": route<Get<Skep.TaskVerdicts, { node?: string }>>(
    view("task"),
    "dashboard",
  ),
  /** removeTask: Deletes a task, unless it may still write its data. Its service replaces it if needed. */
  "DELETE /skep/v1/tasks/:id": route(operate("task"), 204),
  /** listProcesses: The processes of a running task. */
  "GET /skep/v1/tasks/:id/top": route<Get<Skep.Processes, { container?: string }>>(operate("task")),
  /** signalTask: Sends a signal, such as `SIGHUP`, to the main process of a running task. */
  "POST /skep/v1/tasks/:id/signal": route<{ query: { signal: string; container?: string } }>(
    operate("task"),
    204,
  ),
  /** execCommand: Runs a command in a task. */
  "POST /skep/v1/tasks/:id/exec": route<{ body: Ask.ExecRequest; query: { container?: string } }>(
    operate("task", "command"),
    "upgrades",
  ),
  /** copyFiles: Describes a path in a container, reads it as a tar archive, or unpacks one into it. The connection carries the frames of a command. */
  "POST /skep/v1/tasks/:id/archive": route<{ body: ArchiveRequest; query: { container?: string } }>(
    operate("task", "command"),
    "upgrades",
  ),
  /** dialTask: Connects to a TCP port of a task. */
  "POST /skep/v1/tasks/:id/dial": route<{ query: { port: number } }>(operate("task"), "upgrades"),
  /** getStats: Resource usage of up to 1,000 running tasks; with `stream`, every second; with `sidecars`, of those too. */
  "GET /skep/v1/stats": route<
    Get<Skep.Sample, { task: Ask.Refs; stream?: boolean; sidecars?: boolean }>
  >(operate("tasks"), "streams"),

  /** planNodeLoss: Which services survive the loss of the nodes in `down`. */
  "GET /skep/v1/nodes/what-if": route<Get<Skep.NodeLoss, { down?: Ask.Refs }>>(
    VIEW_ALL,
    "dashboard",
    "slow",
  ),
  /** planNodeChange: What an update of a node would stop, or with `remove` its removal. `labelAdd` has `KEY=VALUE`. */
  "GET /skep/v1/nodes/:id/plan": route<
    Get<
      Skep.NodeLoss,
      {
        availability?: string;
        role?: string;
        labelAdd?: Ask.Refs;
        labelRm?: Ask.Refs;
        remove?: boolean;
      }
    >
  >(VIEW_ALL, "dashboard"),
  /** evictNodes: Replaces the tasks of disconnected nodes now. With an empty list, the nodes that are held go down. */
  "POST /skep/v1/nodes/evict": route<Post<{ Nodes?: Ask.Refs }, { Nodes: Ask.Refs }>>(ADMIN),
  /** listNodeLoads: The tasks and reservations of each node that has tasks. */
  "GET /skep/v1/nodes/load": route<Get<readonly Skep.NodeLoad[]>>(VIEW_ALL, "dashboard"),
  /** listNodeTimes: Since when each node has had its state, and how long its certificate is valid. */
  "GET /skep/v1/nodes/times": route<Get<readonly Skep.NodeTimes[]>>(view("common")),
  /** getNodeUsage: Recent resource usage of a node's tasks. */
  "GET /skep/v1/nodes/:id/usage": route<Get<Skep.Usage>>(VIEW_ALL, "dashboard"),
  /** checkNetworks: Finds faults in a node's networks, and probes other nodes from there. `self` is the node that answers. Takes up to 90 s. */
  "GET /skep/v1/nodes/:id/networks": route<Get<Skep.NetworkReport>>(
    view("common"),
    "dashboard",
    "slow",
  ),
  /** repairNetworks: Repairs a node's networks as far as possible, and checks them. */
  "POST /skep/v1/nodes/:id/networks/repair": route<Get<Skep.NetworkReport>>(ADMIN, "slow"),
  /** planDrain: What draining a node would copy and leave. */
  "GET /skep/v1/nodes/:id/drain-plan": route<Get<Data.MovesPlan, { withData?: boolean }>>(
    VIEW_ALL,
    "untimed",
  ),
  /** recoverVolumes: Restores the volumes of a lost node from scheduled backups. */
  "POST /skep/v1/nodes/:id/recover-volumes": route<{ body: Ask.RecoverRequest }>(ADMIN, "upgrades"),

  /** getAddressUsage: Used, reserved and free addresses of each subnet, and subnets of each address pool. */
  "GET /skep/v1/networks/usage": route<Get<Skep.AddressUsage>>(view("common"), "dashboard"),
  /** planNetwork: Checks whether the caller may create a network. The body is that of `POST /networks/create`. */
  "POST /skep/v1/networks/plan": route<{ body: object }>(operate("common", "network"), 204),
  /** updateNetwork: Adds subnets to a network. */
  "POST /skep/v1/networks/:id/update":
    route<Post<{ AddSubnets?: readonly AddressPool[] }, Network>>(ADMIN),

  /** listImages: The images of all nodes, or their copies of `reference`. */
  "GET /skep/v1/images": route<Get<Data.SwarmImages, { reference?: string }>>(
    view("team"),
    "dashboard",
    "untimed",
  ),
  /** listKeptImages: The images that the swarm keeps on two nodes. */
  "GET /skep/v1/images/kept": route<Get<readonly Data.KeptImage[]>>(view("team"), "dashboard"),
  /** pushImage: Copies an image to nodes. It moves a tag there, which a privileged service may use. */
  "POST /skep/v1/images/push": route<{ body: Ask.PushRequest }>(ADMIN_OR_OWNER, "upgrades"),
  /** buildImage: Builds an image on a node, from the context that the client sends as a tar archive. */
  "POST /skep/v1/images/build": route<{ body: Ask.BuildRequest }>(ADMIN, "upgrades"),

  /** listVolumes: The local volumes of all nodes. */
  "GET /skep/v1/volumes": route<Get<Data.SwarmVolumes, Ask.VolumesQuery>>(
    view("team"),
    "dashboard",
    "untimed",
  ),
  /** removeVolume: Removes a copy of a local volume. */
  "DELETE /skep/v1/volumes/:name": route<{ query: Ask.VolumeQuery & Ask.RemovalTerms }>(
    ADMIN_OR_OWNER,
    "dashboard",
    "untimed",
    204,
  ),
  /** chooseVolume: Makes the copy on `node` the current one. */
  "POST /skep/v1/volumes/:name/choose": route<OnVolume<Ask.ChooseRequest>>(
    ADMIN_OR_OWNER,
    "upgrades",
  ),
  /** backUpVolume: Sends a volume as an archive. `Command` runs in its task first, and `Stop` stops the task meanwhile. */
  "POST /skep/v1/volumes/:name/backup": route<
    OnVolume<{ Stop?: boolean; Command?: string; Force?: boolean }>
  >(ADMIN_OR_OWNER, "dashboard", "upgrades"),
  /** restoreVolume: Fills a volume from the archive that the client sends. A team's operator may fill only a new one. */
  "POST /skep/v1/volumes/:name/restore": route<OnVolume<Ask.RestoreRequest>>(
    ADMIN_OR_OWNER,
    "upgrades",
  ),
  /** listVolumeBackups: The scheduled backups of all volumes, or of one. */
  "GET /skep/v1/volume-backups": route<Get<Data.VolumeBackups, { volume?: string }>>(
    view("team"),
    "dashboard",
    "untimed",
  ),
  /** listDataOperations: The backups, restores, recoveries and moves that are under way, or have ended recently. */
  "GET /skep/v1/volume-operations": route<Get<readonly Data.DataOperation[]>>(
    view("team"),
    "dashboard",
  ),
  /** removeVolumeBackup: Deletes a scheduled backup, or a set, from `node`, or from all nodes. Skipped nodes may still have it. */
  "DELETE /skep/v1/volume-backups": route<Get<Data.FromNodes, Ask.BackupQuery>>(ADMIN, "untimed"),
  /** planRestore: Which backups a restore of a service or a stack would use, or what its undo would put back. Nothing is changed. */
  "POST /skep/v1/volume-backups/plan-restore": route<
    Post<Ask.RestoreDataRequest, Data.RestorePlan>
  >(ADMIN_OR_OWNER, "dashboard", "untimed"),
  /** restoreData: Restores the volumes of a service or a stack, also of a removed one, or undoes their last restore. It fails at the end if it has left data out. */
  "POST /skep/v1/volume-backups/restore": route<{ body: Ask.RestoreDataRequest }>(
    ADMIN_OR_OWNER,
    "dashboard",
    "upgrades",
  ),
  /** readVolumeBackup: Sends a scheduled backup. */
  "POST /skep/v1/volume-backups/read": route<{ query: Ask.BackupQuery }>(
    ADMIN_OR_OWNER,
    "upgrades",
  ),

  /** listJoinTokens: The join tokens that users have created. `filters` is JSON as in Docker, with `id`, `name` and `label`. */
  "GET /skep/v1/join-tokens": route<Get<readonly Skep.JoinToken[], { filters?: string }>>(
    ADMIN,
    "dashboard",
  ),
  /** createJoinToken: Creates a join token. Only this response contains it. */
  "POST /skep/v1/join-tokens": route<Post<Ask.JoinTokenRequest, Skep.NewJoinToken>>(
    ADMIN,
    "dashboard",
    201,
  ),
  /** removeJoinToken: Revokes a join token. */
  "DELETE /skep/v1/join-tokens/:id": route(ADMIN, "dashboard", 204),

  /** listTeams: The teams that the caller may act for. */
  "GET /skep/v1/teams": route<Get<readonly Access.Team[]>>(view("common"), "dashboard"),
  /** createTeam: Creates a team. */
  "POST /skep/v1/teams": route<Post<Access.TeamRequest, Access.Team>>(ADMIN, "dashboard", 201),
  /** listRuleExceptions: The services of teams that their operators could not create. With `stack`, those of that stack, also if it has no team. */
  "GET /skep/v1/rule-exceptions": route<Get<readonly Access.RuleException[], { stack?: string }>>(
    view("team"),
    "dashboard",
  ),
  /** setQuota: Changes limits of a team. Its services keep running if they exceed them. */
  "POST /skep/v1/teams/:name/quota": route<{ body: QuotaRequest }>(ADMIN, "dashboard", 204),
  /** setOwner: Gives an object, or all objects of a stack, to a team. No task is restarted. */
  "POST /skep/v1/ownership": route<{ body: Access.OwnerRequest }>(ADMIN, "dashboard", 204),
  /** setShared: Lets every team use a network, secret or config, or ends that. Services that use it keep it. */
  "POST /skep/v1/sharing": route<{ body: Access.SharingRequest }>(ADMIN, 204),
  /** removeTeam: Removes a team that owns nothing, with its role bindings, tokens and receivers. */
  "DELETE /skep/v1/teams/:name": route(ADMIN, "dashboard", 204),

  /** getIdentityProvider: The OpenID Connect provider, without the client's secret. */
  "GET /skep/v1/oidc": route<Get<Oidc.IdentityProvider>>(ADMIN),
  /** setIdentityProvider: Sets the provider, which must be reachable and accept the client's credentials. The logins of the previous one end. */
  "POST /skep/v1/oidc": route<Post<Oidc.IdentityProviderRequest, Oidc.IdentityProvider>>(ADMIN),
  /** removeIdentityProvider: Removes the provider, and ends its logins. */
  "DELETE /skep/v1/oidc": route(ADMIN, 204),

  /** listRoleBindings: The roles of users and groups. */
  "GET /skep/v1/role-bindings": route<Get<readonly Access.RoleBinding[]>>(ADMIN, "dashboard"),
  /** setRoleBinding: Gives a user or group a role, in place of the one that they had there. */
  "POST /skep/v1/role-bindings": route<{ body: Access.RoleBinding }>(ADMIN, "dashboard", 204),
  /** removeRoleBinding: Removes the role of a `user` or `group` in `team`, or in the whole swarm. `all` removes every role, and ends the user's logins. Whoever loses the role admin also loses the program tokens that they created. */
  "DELETE /skep/v1/role-bindings": route<{
    query: { user?: string; group?: string; team?: string; all?: boolean };
  }>(ADMIN, "dashboard", 204),
  /** getAccessPort: The setting of the access port, and whether each manager serves it. */
  "GET /skep/v1/access-port": route<Get<Access.AccessPort>>(ADMIN),
  /** openAccessPort: Makes every manager serve the API and the dashboard over TLS. Replaces the previous setting. */
  "POST /skep/v1/access-port": route<Post<Access.AccessPortRequest, Access.AccessPort>>(
    ADMIN,
    "closes-port",
  ),
  /** closeAccessPort: Closes the access port, and ends its connections. `Managers` has those that have not confirmed it. */
  "DELETE /skep/v1/access-port": route<{ response: Access.AccessPort }>(ADMIN, "closes-port"),
  /** createInvitation: Gives a user a role, and creates a token for one login. Only this response contains it. */
  "POST /skep/v1/invitations": route<Post<Access.InvitationRequest, Access.Invitation>>(
    ADMIN,
    "dashboard",
    201,
  ),
  /** login: Replaces the request's invitation or login with a login for 30 days. A program's token is kept, and the login ends with it. */
  "POST /skep/v1/login": route<{ response: Access.Login }>(view("common"), "login", 201),
  /** addLoginKey: Makes the access port accept a key (PEM) in client certificates, in place of the request's login. */
  "POST /skep/v1/login/keys": route<{ body: { PublicKey: string } }>(view("common"), 204),
  /** logout: Revokes the request's login, with its keys. */
  "DELETE /skep/v1/login": route(view("common"), "logout", 204),
  /** listTokens: The tokens, invitations and logins that are valid. With `expiredViewers`, instead each program's last token in a team, if that was a viewer's and has expired. */
  "GET /skep/v1/tokens": route<Get<readonly Access.AccessToken[], { expiredViewers?: boolean }>>(
    ADMIN,
    "dashboard",
  ),
  /** createToken: Creates a token for a program. Only this response contains it. It is refused for a login through the identity provider. */
  "POST /skep/v1/tokens": route<Post<Access.TokenRequest, Access.NewAccessToken>>(
    ADMIN,
    "dashboard",
    201,
  ),
  /** removeToken: Revokes a token and those derived from it, and ends their open requests. */
  "DELETE /skep/v1/tokens/:id": route(ADMIN, "dashboard", 204),

  /** listReceivers: The receivers of notifications. */
  "GET /skep/v1/receivers": route<Get<readonly Receiver[]>>(ADMIN_OR_OWNER, "dashboard"),
  /** createReceiver: Adds a webhook, or a URL for heartbeats. */
  "POST /skep/v1/receivers": route<Post<Ask.ReceiverRequest, Receiver>>(
    ADMIN_OR_OWNER,
    "dashboard",
    201,
  ),
  /** removeReceiver: Removes a receiver. */
  "DELETE /skep/v1/receivers/:id": route(ADMIN_OR_OWNER, "dashboard", 204),
  /** testReceiver: Sends a test message. The status is 502 if the receiver does not accept it. */
  "POST /skep/v1/receivers/:id/test": route(ADMIN_OR_OWNER, "dashboard", 204),
  /** setNotifyAddress: Lets a team have receivers at an address, or with `Remove` takes it away and removes those. */
  "POST /skep/v1/teams/:name/notify": route<{ body: NotifyGrant }>(ADMIN, 204),

  /** getHost: The status of the swarmd that answers, inside or outside a swarm. */
  "GET /skep/v1/host": route<Get<Skep.Host>>(view("common")),
  /** changeAddresses: Gives this node other addresses. */
  "POST /skep/v1/addresses": route<Post<Ask.AddressRequest, Skep.AddressChange>>(ADMIN),
  /** listManagers: Every known manager with its version, clock, log and disk. */
  "GET /skep/v1/managers": route<Get<readonly Skep.Manager[]>>(view("common"), "dashboard", "slow"),
  /** rejoin: Tells this node the addresses of its managers, and waits until it has reached one. */
  "POST /skep/v1/managers": route<{ body: { Addrs: readonly string[] } }>(ADMIN),
  /** planRecovery: After quorum is lost: what each manager has, and which has the most. */
  "GET /skep/v1/recovery": route<Get<Skep.RecoveryPlan>>(ADMIN, "slow"),
  /** recoverSwarm: Starts a new cluster from the manager `Best` of the plan. */
  "POST /skep/v1/recovery": route<{ body: { Best?: string } }>(ADMIN, "untimed"),
  /** getProxy: The settings of the HTTPS proxy, without its keys. */
  "GET /skep/v1/proxy": route<Get<Sites.Proxy>>(view("common")),
  /** setProxy: Enables the proxy, or replaces its settings. Orders that have failed are tried again at once. */
  "POST /skep/v1/proxy": route<Post<Sites.ProxyRequest, { ServiceID: string }>>(ADMIN),
  /** removeProxy: Disables the proxy. Its keys and certificates are kept. */
  "DELETE /skep/v1/proxy": route(ADMIN, 204),
  /** listSites: The URLs that the proxy serves, with their states. */
  "GET /skep/v1/sites": route<Get<readonly Sites.Site[]>>(view("team"), "dashboard"),
  /** switchMaintenance: Switches the maintenance page of sites, and returns when all proxies that can be reached have done so. */
  "POST /skep/v1/sites/maintenance": route<
    Post<Sites.MaintenanceRequest, { Sites: readonly string[] }>
  >(operate("team")),
  /** checkProxyAccount: Registers the proxy's account at the certificate authority, unless it exists. */
  "POST /skep/v1/proxy/account": route<{ response: Sites.AccountCheck }>(ADMIN),
  /** renewSites: Asks for new certificates with new keys, and does not wait for them. If it refuses one of `Names`, it renews none. */
  "POST /skep/v1/renewals": route<Post<Sites.RenewalRequest, Sites.RenewalsBegun>>(ADMIN_OR_OWNER),
  /** listRenewals: How far the requested renewals have come. */
  "GET /skep/v1/renewals": route<Get<readonly Sites.Renewal[]>>(view("team")),
  /** grantDomains: Changes the names that a team's sites may have. Its present sites stay. */
  "POST /skep/v1/teams/:name/domains": route<{
    body: { Add?: readonly string[]; Remove?: readonly string[] };
  }>(ADMIN, 204),

  /** getOffsite: The off-site repository and the state of its copies, without its credentials. */
  "GET /skep/v1/offsite": route<Get<Offsite>>(ADMIN),
  /** getOffsiteContents: How far the off-site copies reach. A member sees only the team's images. */
  "GET /skep/v1/offsite/contents": route<Get<OffsiteContents>>(view("team"), "dashboard"),
  /** setOffsite: Sets the off-site repository. The leader opens it, or creates it. */
  "POST /skep/v1/offsite": route<{ body: OffsiteRequest }>(ADMIN, "upgrades"),
  /** copyOffsite: Copies the swarm's state and the new backups of volumes to the repository now. */
  "POST /skep/v1/offsite/copy": route(ADMIN, "upgrades"),
  /** restoreImages: Gives nodes the images that services need, and that only the off-site repository has. */
  "POST /skep/v1/offsite/restore-images": route(ADMIN, "upgrades"),
  /** removeOffsite: Ends the off-site copies. The repository is left as it is. */
  "DELETE /skep/v1/offsite": route(ADMIN, 204),
  /** backUpSwarm: The swarm's whole state, unencrypted, with its secrets and the CA's key. */
  "GET /skep/v1/backup": route(ADMIN, "streams"),
  /** restoreSwarm: Starts a cluster from an unencrypted backup, which follows on the connection. The reply is one line of JSON: a summary, or `{"message": …}`. */
  "POST /skep/v1/restore": route<{ body: Ask.SwarmRestoreRequest }>(ADMIN, "upgrades"),
};
