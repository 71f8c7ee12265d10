import type { IncomingMessage, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import type { BaseModules } from "../lib/base-modules.ts";
import type { RequestTracer } from "../lib/tracer.ts";
import type { ControlApi, LogsApi, ReachApi } from "../proto/generated.ts";
import type { Person } from "./access/person.ts";
import type { ExecStreams } from "./local/exec-streams.ts";
import type { Passthrough } from "./local/passthrough.ts";
import type { SwarmNode } from "./swarm-node.ts";

export interface Invitation {
  readonly person: Person;
  /** Their name in the audit log. */
  readonly client: string;
  /** Scheme, host and port at which their browser reaches this node. */
  readonly origin: string;
}

/** Serves the dashboard. It authenticates browsers by their sessions, so their requests reach it unchecked. */
export interface Dashboard {
  /**
   * The origin of the dashboard's own port, for a client that knows the node as `remoteHost` or, without one, is on
   * the node; undefined if there is no port that it can reach.
   */
  originFor(remoteHost: string | undefined): string | undefined;
  /** Returns a one-time link. */
  invite(invitation: Invitation): Promise<string>;
  answer(request: IncomingMessage, response: ServerResponse): void;
  upgrade(request: IncomingMessage, connection: Duplex, head: Buffer): void;
}

export interface ApiModules extends BaseModules {
  /** Undefined when this node is not a manager, or its manager is not ready. */
  readonly control: () => ControlApi | undefined;
  /** Undefined whenever {@link control} is. */
  readonly logs: () => LogsApi | undefined;
  /** Undefined whenever {@link control} is. */
  readonly taskAccess: () => ReachApi | undefined;
  readonly node: SwarmNode;
  /** See `--timeout-factor`. @default 1 */
  readonly timeoutFactor?: number;
  /** The local container engine; undefined when this node uses none. */
  readonly passthrough?: Passthrough | undefined;
  /** @default interrupted execs are not detected */
  readonly execs?: ExecStreams | undefined;
  /** Waits briefly if swarmd has just started and is resuming its membership. @default does not wait */
  readonly resumed?: ((signal: AbortSignal) => Promise<void>) | undefined;
  /** @default none */
  readonly dashboard?: Dashboard | undefined;
  /** @default no traces */
  readonly tracer?: RequestTracer | undefined;
}
