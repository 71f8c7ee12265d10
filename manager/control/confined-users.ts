/**
 * Tracks the Unix accounts (`process.user`) that callers below admin have chosen for a service. Nodes confine such a
 * process: they run it only under an account that an admin has granted, and let it gain no privileges
 * (model/confinement.ts).
 */
import { runsTheSame } from "../../model/confinement.ts";
import type { Caller } from "../../proto/call.ts";
import { codec } from "../../proto/codec.ts";
import type { Service, ServiceSpec } from "../../proto/generated.ts";

function userOf(spec: ServiceSpec | null | undefined): string | undefined {
  return spec?.task?.runtime === "process" ? spec.task.process.user : undefined;
}

/**
 * `wanted` with its `confinedUsers` updated. The list is keyed by account rather than by spec, so that it stays true
 * through rollbacks, including automatic ones. An account leaves the list only when an admin switches the service to
 * it, or no spec uses it any more.
 */
export function withConfinedUsers(
  wanted: Service,
  { rank }: Caller,
  { stored, isRollback }: { readonly stored?: Service; readonly isRollback?: boolean },
): Service {
  const user = userOf(wanted.spec);
  if (user === undefined) return wanted;
  const users = new Set(stored?.confinedUsers);
  const isSameUser = user === userOf(stored?.spec);
  let unconfinedTask = stored?.unconfinedTask ?? null;
  if (rank && !runsTheSame(wanted.spec, stored?.spec ?? null)) {
    // Remember the unconfined spec that has been running, so that the service can roll back to it if the nodes reject
    // the change.
    if (stored && isSameUser && !users.has(user)) unconfinedTask = stored.spec?.task ?? null;
    users.add(user);
  } else if (!rank && !isRollback && !isSameUser) {
    users.delete(user);
    unconfinedTask = null;
  }
  const earlier = wanted.revisions.map(({ spec }) => codec("ServiceSpec").decode(spec));
  const reachable = [wanted.spec, wanted.previousSpec, ...earlier].map(userOf);
  return {
    ...wanted,
    unconfinedTask,
    confinedUsers: [...users].filter((one) => reachable.includes(one)),
  };
}
