import { failedPrecondition, invalid } from "../../lib/errors.ts";
import { labelOf, nameOf, withLabel } from "../../model/owner.ts";
import type {
  ControlApi,
  Config,
  Network,
  Secret,
  Service,
  SetLabelRequest,
} from "../../proto/generated.ts";
import { chargeAssignment } from "../store/quota.ts";
import type { Transaction } from "../store/transaction.ts";
import type { ControlModules } from "./context.ts";
import { withRevisionLabel } from "./revisions.ts";
import { giveVolumes, withTeam } from "./data-access.ts";
import { TEAM_LABEL, PREDEFINED_LABEL } from "../../contract/api/labels.ts";

function setLabel(tx: Transaction, { objects, key, value, seen }: SetLabelRequest): void {
  const services = objects.flatMap(({ kind, ref }) =>
    kind === "service" ? tx.view.service.resolve(ref) : [],
  );
  const mustBeSeen = (kind: string, object: Service | Network | Secret | Config): void => {
    const team = labelOf(object.spec, key);
    if (seen.length > 0 && !seen.includes(team))
      throw failedPrecondition(
        `nothing was done, because ${kind} ${nameOf(object)} was given to ${team ? `team ${team}` : "no team"} since you looked at it. Look at it again first`,
      );
  };
  for (const service of services) mustBeSeen("service", service);
  if (key === TEAM_LABEL) {
    chargeAssignment(tx, services, value);
    giveVolumes(tx, services, value);
  }
  for (const { kind, ref } of objects) {
    if (kind === "service") {
      const service = tx.view.service.resolve(ref);
      const [spec = null, previousSpec = null] = [service.spec, service.previousSpec].map(
        (one) => one && withLabel(one, key, value),
      );
      const revisions = service.revisions.map((one) => withRevisionLabel(one, key, value));
      tx.update(kind, withTeam(tx.view, { ...service, spec, previousSpec, revisions }));
      continue;
    }
    if (kind === "stack") {
      const stack = tx.view.stack.get(ref);
      if (stack?.spec) tx.update(kind, { ...stack, spec: withLabel(stack.spec, key, value) });
      continue;
    }
    if (kind !== "network" && kind !== "secret" && kind !== "config")
      throw invalid(`a team cannot own a ${kind}`);
    const object = tx.view[kind].resolve(ref);
    if (services.length === 0) mustBeSeen(kind, object);
    const { spec } = object;
    if (!spec || ("ingress" in spec && (spec.ingress || labelOf(spec, PREDEFINED_LABEL))))
      throw invalid(
        `${kind} ${ref} belongs to the swarm itself: create an overlay network instead`,
      );
    tx.update(kind, { ...object, spec: withLabel(spec, key, value) } as typeof object);
  }
}

/** Changes a label of several objects at once. Unlike an update, it starts no job, and no rollback undoes it. */
export function labelApi({ store }: ControlModules): Pick<ControlApi, "setLabel"> {
  return {
    setLabel: async (request, call) => {
      await store.update((tx) => setLabel(tx, request), call);
      return {};
    },
  };
}
