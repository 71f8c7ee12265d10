import type { OverlayNetwork, OverlayService, OverlayTask } from "../../../proto/generated.ts";

export const DRIVER = "skep";
export const DRIVER_SOCKET = `/run/docker/plugins/${DRIVER}.sock`;
/** Name of the process's socket in its directory, unless systemd has made one. */
export const SOCKET_NAME = "socket";
/** Prefix of the HTTP paths of {@link FabricCalls}; all others are the engine's. */
export const CALL_PREFIX = "/Skep.";

/** Option of an endpoint: the task is on the ingress network as well. The value is an {@link IngressOption} as JSON. */
export const INGRESS_OPTION = "skep.ingress";

/** Docker's option of an endpoint: the name of its interface. */
export const NAME_OPTION = "com.docker.network.endpoint.ifname";

export interface IngressOption {
  readonly address: string;
  /** Empty if it has none. */
  readonly ipv6: string;
  /** Target ports of its published UDP ports. */
  readonly udpPorts: readonly number[];
}

/** The overlay settings that determine a task's interface, besides its own addresses. */
export interface OverlayPlace {
  readonly network: OverlayNetwork;
  /** The node's own addresses; `ipv6` is empty if it has none. */
  readonly address: string;
  readonly ipv6: string;
  readonly mtu: number;
}

export interface OverlayPatch {
  readonly networkId: string;
  /** Null if the overlay is no longer in use. */
  readonly place: OverlayPlace | null;
  /** Tasks and services that are not listed are gone. */
  readonly isWhole: boolean;
  readonly tasks: readonly OverlayTask[];
  readonly services: readonly OverlayService[];
  readonly removedTasks: readonly string[];
  readonly removedServices: readonly string[];
}

export interface Greeting {
  /** Differs for each start of the process. */
  readonly run: string;
  /** Version of its program. */
  readonly version: string;
  /** File that refers to the fabric, the network namespace with the node's overlays. */
  readonly namespace: string;
  /** The idle process that keeps the fabric; 0 if it is mounted on a file. */
  readonly keeper: number;
  /** A process in the user namespace of a rootless node; 0 with root. */
  readonly userNamespace: number;
}

/** The calls of swarmd. `hello` and `exit` must stay compatible: they are how a newer swarmd replaces the process. */
export interface FabricCalls {
  hello(input: null): Greeting;
  /**
   * With an empty `run`, the patches describe all overlays. Returns false, and changes nothing, if `run` is not the
   * current run, which may have missed changes.
   */
  follow(input: { readonly run: string; readonly patches: readonly OverlayPatch[] }): boolean;
  /** Sets the resolvers of a task (`--dns`). */
  resolvers(input: { readonly taskId: string; readonly servers: readonly string[] }): null;
  /** Milliseconds since each of these addresses last sent a query; those that never did are left out. */
  heard(addresses: readonly string[]): Readonly<Record<string, number>>;
  /** Never answers: the connection ends with the process. */
  wait(input: null): Promise<null>;
  /** Ends the process. `removes` also removes the fabric and what is stored. */
  exit(input: { readonly removes: boolean }): Promise<null>;
}
