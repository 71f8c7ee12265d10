import { onCode } from "../../lib/errors.ts";
import type { Call } from "../../proto/call.ts";
import { ReadConsistency, type ControlApi } from "../../proto/generated.ts";
import { matchesLabels } from "../filters.ts";

/**
 * The services that a request may use only because they belong to its person's team or have their label. Tasks and volumes
 * change their owner with their services. The checks of rights add them, and the request ends when one is lost.
 */
export class HeldServices {
  /** The label that each service must keep, by its id. */
  readonly #labels = new Map<string, string>();

  add(id: string, label: string): void {
    if (id !== "" && label !== "") this.#labels.set(id, label);
  }

  /** Whether one has another owner in this manager's state. A removed service does not count, so its last output arrives. */
  async isAnyLost(control: () => ControlApi, call: Call): Promise<boolean> {
    for (const [ref, label] of this.#labels) {
      const { service } = await control()
        .getService({ ref, consistency: ReadConsistency.LOCAL, insertDefaults: false }, call)
        .catch(onCode({ service: null }, "not-found"));
      if (service && !matchesLabels(service.spec?.annotations?.labels ?? {}, [label])) return true;
    }
    return false;
  }
}
