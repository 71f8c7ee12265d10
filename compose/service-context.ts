import type { Budget } from "./budget.ts";
import type { StackFile, StackNetwork, StackVolume } from "./objects.ts";
import type { Place, Problem, Problems } from "./problems.ts";

/** An address that a service asks for. */
export interface AskedAddress {
  readonly address: string;
  readonly network: string;
  readonly service: string;
}

/**
 * Why a service cannot have the fixed address that it asks for. That is an error, unless the service is already
 * deployed and would lose no address.
 */
export interface RefusedAddress {
  readonly service: string;
  readonly problem: Problem;
}

/** What the functions that read a service need from the rest of the stack. */
export interface ServiceContext {
  readonly stack: string;
  readonly problems: Problems;
  readonly budget: Budget;
  /** Whether keys that give access to the node take effect. */
  readonly allowPrivileged: boolean;
  readonly isCompose: boolean;
  /** The names of a service besides its key. */
  readonly otherNamesOf: (key: string) => readonly string[];
  /** In Compose mode, collects the sources of bind mounts that were written as relative paths. */
  readonly relativePaths: Map<string, Place>;
  /** Collects the sources of bind mounts in the short form, which Compose creates if they are missing. */
  readonly shortPaths: Set<string>;
  /** In Compose mode, collects the fixed addresses of the services. */
  readonly askedAddresses: AskedAddress[];
  readonly refusedAddresses: RefusedAddress[];
  readonly volume: (key: string) => StackVolume | undefined;
  readonly network: (key: string) => StackNetwork | undefined;
  readonly file: (kind: "secrets" | "configs", key: string) => StackFile | undefined;
  /** The image that an earlier deployment built for a service. */
  readonly builtImage: (key: string) => string | undefined;
  readonly hasService: (key: string) => boolean;
  /** Whether another service waits for its completion. */
  readonly isAwaited: (key: string) => boolean;
  /** The value of a variable of the caller, without those of `.env`. */
  readonly givenVariable: (name: string, place: Place) => string | undefined;
  /** The service in whose tasks a service runs: itself, unless it is a sidecar. */
  readonly ownerOf: (key: string) => string;
  /** Records the `KEY=value` entries that are deployed, for the stored inputs. */
  readonly onEnvironment: (entries: readonly string[]) => void;
  /** The profiles of a service that is omitted because none of them is selected. */
  readonly profilesOf: (key: string) => readonly string[];
  /** Resolves a path that is relative to the Compose file or begins with `~`. */
  readonly pathOf: (path: string, place: Place) => string;
  readonly readText: (path: string, place: Place) => string | undefined;
  /** The value of a variable for the file at a position. */
  readonly variable: (name: string, place: Place) => string | undefined;
}
