import { onCode } from "../../lib/errors.ts";
import type { Call } from "../../proto/call.ts";
import { ReadConsistency, type ControlApi } from "../../proto/generated.ts";
import { matchesLabels } from "../filters.ts";

/**
 * The services that authorize an open request, because they belong to the caller's team or have the label to which the
 * caller is restricted. Tasks and volumes belong to whoever owns their service. Access checks add the services, and the
 * request ends when one of them gets another owner.
 */
export class AuthorizedServices {
  /** The label that each service must keep, by its id. */
  readonly #labels = new Map<string, string>();

  add(id: string, label: string): void {
    if (id !== "" && label !== "") this.#labels.set(id, label);
  }

  /**
   * Whether one of the services has another owner in this manager's state. A removed service does not count, so that
   * its last output arrives.
   */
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
