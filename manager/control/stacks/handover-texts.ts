/**
 * Tells users which of a stack's sites (domains or paths) and ports are still served by the services that had them
 * before a deployment, because their new services are not ready yet.
 */
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { isOpen } from "../../../model/handover.ts";
import { labelOf } from "../../../model/owner.ts";
import type { Service } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { handoverText } from "../sites/site-states.ts";

export function handoverTexts(
  view: StoreView,
  stack: string,
  mayRead: (target: Service) => boolean,
): readonly string[] {
  const ofStack = [...view.handover.all()].filter((one) => labelOf(one, STACK_LABEL) === stack);
  return ofStack.flatMap((handover) =>
    handover.passages.filter(isOpen).flatMap((item) => {
      const target = view.service.get(item.receiverId);
      return target && mayRead(target) ? handoverText(view, handover, item) : [];
    }),
  );
}
