import { commandConfinementOf, confinementFor } from "../../model/confinement.ts";
import type { AccessRequest } from "../../proto/generated.ts";
import type { StoreView } from "./tables.ts";

/**
 * `ask` with the confinement of its command: for the process runtime, the node runs it only under an account that an
 * admin has granted. The command of an operator (a role below admin) is confined even in a task that is not, such as an
 * admin's. So is a command from the spec of a confined service, whose earlier, unconfined tasks may still run.
 */
export function withConfinement(
  view: StoreView,
  ask: AccessRequest,
  author: "admin" | "operator" | "service",
): AccessRequest {
  if (ask.kind !== "exec" || author === "admin") return ask;
  const service = view.service.get(view.task.get(ask.taskIds[0] ?? "")?.serviceId ?? "");
  const [cluster] = view.cluster.all();
  const confine = author === "operator" ? confinementFor : commandConfinementOf;
  return { ...ask, exec: { ...ask.exec, confinement: confine(service, cluster) } };
}
