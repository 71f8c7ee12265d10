/**
 * Handles fixed addresses that a service cannot have. If the service is already deployed without them, as by `docker
 * stack`, it gets a warning and stays so. It is an error if the service would lose an address that it has.
 */
import { entriesOf } from "../../../contract/api/host-access.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { FIXED_ADDRESSES_LABEL } from "../../../contract/fixed-address.ts";
import type { Stack } from "../../../compose/load.ts";
import { ProblemsError, problemText } from "../../../compose/problems.ts";
import { type PreparedService } from "./prepared.ts";
import type { Warn } from "./facts.ts";

const addressesOf = ({ Labels }: ServiceSpec): readonly string[] =>
  entriesOf(Labels?.[FIXED_ADDRESSES_LABEL]);

const goesOn = (name: string): string => `Service ${name} goes on without its fixed address`;

/**
 * Reports the invalid fixed addresses that the loader has found in the files.
 * @throws SwarmError `invalid` for services that are new, or that would lose an address
 */
export function checkRefusedAddresses(
  onWarning: Warn,
  { services, refusedAddresses = [] }: Stack,
  live: readonly ServiceSpec[],
): void {
  const errors = refusedAddresses.flatMap(({ service, problem }) => {
    const [wanted, had] = [services, live].map((all) => all.find(({ Name }) => Name === service));
    if (!wanted) return [];
    if (!had || addressesOf(had).some((one) => !addressesOf(wanted).includes(one))) return problem;
    onWarning(`${goesOn(service)}: ${problemText(problem)}`);
    return [];
  });
  if (errors.length > 0) throw new ProblemsError(errors);
}

/** Whether a deployed service gets its first fixed addresses. */
export const getsFirstAddresses = ({ service, spec }: PreparedService): boolean =>
  service !== undefined && addressesOf(service.Spec).length === 0 && addressesOf(spec).length > 0;

/** The service without its fixed addresses, because of the leader's `refusal`. */
export function withoutAddresses(
  onWarning: Warn,
  one: PreparedService,
  refusal: string,
): PreparedService {
  onWarning(`${goesOn(one.name)}: ${refusal}`);
  const { [FIXED_ADDRESSES_LABEL]: _, ...Labels } = one.spec.Labels ?? {};
  const changes = one.changes.filter(({ Field }) => Field !== `Labels.${FIXED_ADDRESSES_LABEL}`);
  return { ...one, spec: { ...one.spec, Labels }, changes };
}
