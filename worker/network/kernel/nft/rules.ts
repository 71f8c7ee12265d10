import { PortProtocol } from "../../../../proto/generated.ts";

/**
 * What one overlay adds to an nft table: chains that distribute connections over tasks, and elements of sets and maps
 * that jump to these chains. The base chains (table.ts) are the same for all overlays.
 */
export interface Rules {
  /** By name of the set or map: its elements, each with its value, which is empty for sets. */
  readonly elements: ReadonlyMap<string, ReadonlyMap<string, string>>;
  /** By name of the chain. */
  readonly chains: ReadonlyMap<string, Spread>;
}

export interface Spread {
  /** Protocol of a published port; null if all protocols and ports go to the task. */
  readonly protocol: Protocol | null;
  /**
   * Whether the client's address decides: there is a backend for each of its buckets (client-buckets.ts). Otherwise
   * the backends get connections in turn, and one with a higher weight is listed several times.
   */
  readonly isSticky: boolean;
  /** `10.0.1.5` or, for a published port, `10.0.0.5 . 80`. Empty if no task serves. */
  readonly backends: readonly string[];
  /** The nft counter of its connections (connection-counts.ts); undefined if counting is not requested. */
  readonly counter?: string | undefined;
}

/** By owner: a network id, or a key for what several overlays share. */
export type RuleParts = ReadonlyMap<string, Rules>;

/** Rules use the number, because not every host has /etc/protocols. */
export interface Protocol {
  readonly name: string;
  readonly number: number;
}

export const PROTOCOLS: ReadonlyMap<PortProtocol, Protocol> = new Map([
  [PortProtocol.TCP, { name: "tcp", number: 6 }],
  [PortProtocol.UDP, { name: "udp", number: 17 }],
  [PortProtocol.SCTP, { name: "sctp", number: 132 }],
]);

export class Elements {
  readonly sets = new Map<string, Map<string, string>>();

  put(set: string, element: string, value = ""): void {
    const elements = this.sets.get(set) ?? new Map<string, string>();
    this.sets.set(set, elements.set(element, value));
  }
}

export const NO_RULES: Rules = { elements: new Map(), chains: new Map() };
