/** The writes of networks, secrets and configs in a deployment. */
import { invalid } from "../lib/errors.ts";
import {
  ChangeKind,
  type Config,
  type Network,
  type Secret,
  type StackObjectWrite,
} from "../proto/generated.ts";

export function objectOf(write: StackObjectWrite): {
  readonly kind: "network" | "secret" | "config";
  readonly object: Network | Secret | Config;
} {
  if (write.object === "network") return { kind: "network", object: write.network };
  if (write.object === "secret") return { kind: "secret", object: write.secret };
  if (write.object === "config") return { kind: "config", object: write.config };
  throw invalid("a write must have a network, a secret or a config");
}

/** Whether it creates a secret or config. */
export function isNewFile({ action, object }: StackObjectWrite): boolean {
  return action === ChangeKind.CREATE && object !== "network";
}
