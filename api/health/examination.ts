import type { Health } from "../../contract/api/skep-types.ts";
import type { Facts } from "../../manager/health/facts.ts";
import type { Person } from "../access/person.ts";

/** The result of one run of the health checks, which concurrent callers share. */
export interface Examination {
  readonly facts: Facts;
  readonly health: Health;
  /**
   * `health` as JSON. If `isGrouped`, a finding that is only a consequence of another is folded into that other
   * finding.
   */
  json(isGrouped: boolean): Uint8Array;
}

export interface Examinations {
  /** What `person` may see. With `isFresh`, no earlier probe of the disk or the managers is reused. */
  examine(person: Person, signal: AbortSignal, isFresh?: boolean): Promise<Examination>;
}
