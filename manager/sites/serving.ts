/**
 * Whether the swarm's HTTPS proxies, and the service behind a site (a domain that they serve), are in place to answer.
 */
import { isBehindProxy } from "../../model/sites.ts";
import { serves } from "../../model/task-state.ts";
import type { Service, Task } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import type { EnabledProxy, Host } from "./site-lookup.ts";

export function servingTasks(view: StoreView, serviceId: string): readonly Task[] {
  return [...view.task.by("service", serviceId)].filter((task) =>
    serves(task, (id) => view.node.get(id)),
  );
}

/**
 * Whether a serving task can answer the site. Tasks that predate the site are not on the proxy's network, and those
 * that predate a change of its port listen on the old one.
 */
export function isAnswered(view: StoreView, { id, spec }: Service): boolean {
  const { target } = spec?.task?.readiness ?? {};
  const fits = (task: Task): boolean =>
    isBehindProxy(task.spec) &&
    (!task.spec?.readiness?.forSites || task.spec.readiness.target === target);
  return servingTasks(view, id).some(fits);
}

/** Whether the proxies have the host's routes, and a valid certificate or a trusted proxy in front that has one. */
export function isLoaded({ spec, status }: EnabledProxy, host: Host, nowMs: number): boolean {
  const { expiresAtMs = 0 } = host.certificate ?? {};
  const hasTls = host.leavesTls ? spec.trustedProxies.length > 0 : expiresAtMs > nowMs;
  return status?.served[host.name] === host.digest && hasTls;
}
