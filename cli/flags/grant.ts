import type { Option } from "commander";
import { invalid } from "../../lib/errors.ts";
import type { Role } from "../../contract/routes/route.ts";
import { parseDuration } from "../../lib/units.ts";
import { choiceFlag, valueFlag } from "./option.ts";

export interface GrantFlags {
  readonly role?: Role;
  readonly team?: string;
  /** Nanoseconds. */
  readonly ttl?: number;
}

export function roleFlag(byDefault = "default in a team: operator"): Option {
  return choiceFlag("role", `'viewer', 'operator' or 'admin' (${byDefault})`, [
    "viewer",
    "operator",
    "admin",
  ]);
}

/** `--team`. An unset variable in a script must not turn into a role in the whole swarm. */
export function teamFlag(
  description = "Team in which the role holds (default: the whole swarm)",
): Option {
  return valueFlag("team", "name", description, (text) => {
    if (text === "") throw new Error("name a team, or leave out the flag");
    return text;
  });
}

/** `--ttl`, which also takes days. */
export function ttlFlag(byDefault: string): Option {
  return valueFlag(
    "ttl",
    "duration",
    `Time until it expires, such as 12h or 30d (default ${byDefault})`,
    (text) => {
      const ns = parseDuration(
        text.replace(/^(\d+)d$/, (_, days: string) => `${Number(days) * 24}h`),
      );
      if (ns <= 0) throw new Error("use a time above 0");
      return ns;
    },
  );
}

/** A role in the whole swarm has no default. Throws `invalid`. */
export function roleOf({ role, team }: GrantFlags): Role {
  if (role || team) return role ?? "operator";
  throw invalid("give --team, or --role for a role in the whole swarm");
}
