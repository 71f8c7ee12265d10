/**
 * Preserves the label with a renamed service's first name, by which the volumes that its image declares are found.
 * Clients that do not know the label would drop it.
 */
import { COMPOSE_LABEL, FORMER_NAME_LABEL, STACK_LABEL } from "../../../contract/api/labels.ts";
import { imageOwnerOf } from "../../../model/data/image-volumes.ts";
import { labelOf, nameOf, ownerOf } from "../../../model/owner.ts";
import type { Service } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Draft } from "../service-writes.ts";
import { servicesOf } from "./record.ts";

/**
 * The first name of the removed service that `service` recreates. Empty if there is none, or if another service of the
 * stack uses it now.
 */
function rememberedName(view: StoreView, service: Service): string {
  const stack = labelOf(service.spec, STACK_LABEL);
  const removed = view.stack
    .get(stack)
    ?.removed.find((spec) => nameOf({ spec }) === nameOf(service));
  if (!removed || ownerOf(removed) !== ownerOf(service.spec)) return "";
  const name = labelOf(removed, FORMER_NAME_LABEL);
  return servicesOf(view, stack).some((other) => imageOwnerOf(other) === name) ? "" : name;
}

export function withFormerName(view: StoreView, draft: Draft): Draft {
  const { service, stored, isRollback } = draft;
  const { spec } = service;
  if (!spec?.annotations || isRollback || labelOf(spec, COMPOSE_LABEL) !== "true") return draft;
  if (labelOf(spec, FORMER_NAME_LABEL) !== "") return draft;
  const name = stored ? labelOf(stored.spec, FORMER_NAME_LABEL) : rememberedName(view, service);
  if (name === "") return draft;
  const labels = { ...spec.annotations.labels, [FORMER_NAME_LABEL]: name };
  const annotations = { ...spec.annotations, labels };
  return { ...draft, service: { ...service, spec: { ...spec, annotations } } };
}
