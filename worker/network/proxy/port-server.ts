import type { BaseModules } from "../../../lib/base-modules.ts";
import type { ClientPolicyProxyProtocol } from "../../../proto/generated.ts";
import type { Sockets } from "../../sockets.ts";
import type { HeldClients } from "./held-clients.ts";
import type { OpenConnections } from "./open-connections.ts";
import type { PortPlace, PortSockets } from "./port-sockets.ts";
import type { Rotation } from "./rotation.ts";

export interface PortServer {
  /** Resolves when it listens; otherwise throws the system error, and may be called again. */
  listen(): Promise<void>;
  /** Called when tasks may have ended. */
  retarget(isThere: (taskId: string) => boolean): void;
  /** Accepts no new connections; open ones go on. */
  close(): void;
}

export interface PortModules extends Pick<BaseModules, "clock" | "log"> {
  readonly sockets: PortSockets;
  /** Opens the connections to tasks. @default in this process's network namespace */
  readonly upstream?: Sockets | undefined;
  readonly connections: OpenConnections;
  readonly held: HeldClients;
  /** Connections that no task accepted. */
  readonly counts: { unreachable: number };
}

export interface PortOptions extends PortPlace {
  readonly serviceId: string;
  readonly rotation: Rotation;
  /** The PROXY protocol header that tasks get first; TCP only. */
  readonly header: ClientPolicyProxyProtocol;
  /** Whether connections from this address may start with a PROXY header added by a forwarding node. */
  readonly mayHaveHeader: (address: string) => boolean;
}
