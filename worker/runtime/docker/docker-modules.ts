import type Docker from "dockerode";
import type { Limit } from "../../../lib/limit.ts";
import type { Tracer } from "../../../lib/tracer.ts";
import type { NodeInterfaces } from "../../network/port-addresses.ts";
import type { TaskFiles, TaskNetworking } from "../runtime.ts";
import type { TaskFileDir } from "../task-files.ts";
import type { Adoption } from "./adoption.ts";
import type { ApiSocket } from "./api-socket.ts";
import type { DatabaseServers } from "./database-servers.ts";
import type { DockerTaskAccessModules } from "./docker-task-access.ts";
import type { EngineEvents } from "./engine-events.ts";
import type { EngineHealth } from "./engine-health.ts";
import type { Images } from "./images/images.ts";
import type { LastOutput } from "./last-output.ts";
import type { LogLimit } from "./log-limit.ts";
import type { OverlayNetworks } from "./overlay-networks.ts";
import type { Pauses } from "./pauses.ts";
import type { Logger } from "../../../lib/log.ts";
import type { Stops } from "./stops.ts";
import type { WritableFiles } from "./writable-files.ts";

export interface DockerModules extends DockerTaskAccessModules {
  readonly docker: Docker;
  readonly log: Logger;
  readonly events: EngineEvents;
  /** Events of containers that join or leave networks. */
  readonly membership: Pick<EngineEvents, "subscribe">;
  readonly health: EngineHealth;
  readonly adoption: Pick<Adoption, "untilDone">;
  readonly images: Images;
  readonly fileDir: TaskFileDir;
  readonly writableFiles: WritableFiles;
  /** @default nothing is kept of failed tasks */
  readonly lastOutput?: LastOutput;
  /** @default logs are as the task and the engine configure them */
  readonly logLimit?: LogLimit | undefined;
  readonly overlays: OverlayNetworks;
  /** @default no task is paused for a backup */
  readonly pauses?: Pauses;
  /** The node's addresses, for ports that are published on certain ones. */
  readonly interfaces: () => NodeInterfaces;
  /** The socket that tasks get in place of the engine's; null = the engine's own. */
  readonly apiSocket: ApiSocket | null;
  /** The image volumes (named volumes in place of anonymous ones) on which a container is being started. */
  readonly startingVolumes: Set<string>;
  readonly databaseServers: DatabaseServers;
  readonly creations: Limit;
  readonly starts: Limit;
  readonly stops: Stops;
  readonly removals: Limit;
  /** @default no traces */
  readonly tracer?: Tracer | undefined;
}

/** What the node provides for a task besides its spec. */
export interface ControllerContext {
  readonly files: TaskFiles;
  readonly network: TaskNetworking | undefined;
}
