/** Refuses changes that would hold up a manager's main thread, which checks them and builds the transaction. */
import { exceededLimit, TOO_MANY_VALUES } from "../../../contract/json-limits.ts";
import { stackTooLarge, type StackChanges } from "../../../contract/stack-changes.ts";

/** The most new networks in one deployment. The check is quadratic, since each is compared with all others. */
const NETWORKS_MAX = 200;
const OBJECTS_MAX = 10_000;
/** All specs as JSON, without the content of secrets and configs. A transaction of 4 MiB would not hold more. */
const BYTES_MAX = 12 << 20;
const VALUES_MAX = 500_000;

/** @throws SwarmError `exhausted` */
export function checkSize(stack: string, { Objects, Services }: StackChanges): void {
  const tooLarge = (cause: string): Error => stackTooLarge(stack, cause);
  if (Objects.filter(({ Kind }) => Kind === "network").length > NETWORKS_MAX)
    throw tooLarge(`it has more than ${NETWORKS_MAX} new networks`);
  if (Objects.length > OBJECTS_MAX)
    throw tooLarge(`more than ${OBJECTS_MAX} secrets and configs would be written or removed`);
  const specs = [...Services, ...Objects].map(({ Spec }) => ({
    Name: "",
    ...Spec,
    Data: undefined,
  }));
  // Each spec must stay within the limit that it would have as a separate API request.
  const large = specs.find((spec) => exceededLimit(Buffer.from(JSON.stringify(spec))));
  if (large) throw tooLarge(`${large.Name} has ${TOO_MANY_VALUES}`);
  const all = Buffer.from(JSON.stringify(specs));
  if (all.length > BYTES_MAX || exceededLimit(all, VALUES_MAX))
    throw tooLarge(`its specs have more than ${BYTES_MAX >> 20} MiB or ${VALUES_MAX} values`);
}
