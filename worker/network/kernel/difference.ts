/** A difference between what the network maps say and what the kernel has. */
export interface Difference {
  readonly part: KernelPart;
  /** As in the commands of the kernel's tools: `neigh 10.0.1.5 dev ovvx4097`. */
  readonly name: string;
  /** Empty = it should not exist. */
  readonly expected: string;
  /** Empty = it is missing. */
  readonly actual: string;
}

export type KernelPart =
  | "link"
  | "address"
  | "neighbour"
  | "forwarding"
  | "peer"
  | "route"
  | "setting"
  | "rule"
  | "firewall";
