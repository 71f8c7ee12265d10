/**
 * Fixed addresses that a service cannot have. A service that is deployed without them, as by `docker stack`, goes on
 * that way, unless it would lose one that it has.
 */
import { entriesOf } from "../../../contract/api/host-access.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { FIXED_ADDRESSES_LABEL } from "../../../contract/fixed-address.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { planService } from "../../../client/calls/services.ts";
import type { Stack } from "../../../compose/load.ts";
import { ProblemsError, problemText } from "../../../compose/problems.ts";
import type { Work } from "../../../client/work.ts";
import { judgeable, type Prepared, type PreparedService } from "./prepared.ts";

const addressesOf = ({ Labels }: ServiceSpec): readonly string[] =>
  entriesOf(Labels?.[FIXED_ADDRESSES_LABEL]);

const goesOn = (name: string): string => `Service ${name} goes on without its fixed address`;

/**
 * Judges the mistakes that the files show.
 * @throws SwarmError `invalid` with those of services that are new, or would lose an address
 */
export function checkRefusedAddresses(
  { onWarning }: Pick<Work, "onWarning">,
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

/** The prepared services, without the first addresses of a deployed one if the managers refuse it only because of them. */
export async function withoutRefusedAddresses(
  { api, onWarning }: Work,
  prepared: Prepared,
): Promise<readonly PreparedService[]> {
  const services: PreparedService[] = [];
  for (const one of prepared.services) {
    const { name, spec, service } = one;
    const refusalOf = (body: ServiceSpec): Promise<string> =>
      planService(api, service, judgeable(body, prepared), true).then(
        () => "",
        (error: unknown) => {
          if (isSwarmError(error, "invalid", "denied", "failed-precondition")) return error.message;
          // The validation that follows reports any other error.
          return "";
        },
      );
    const isFirst =
      service && addressesOf(service.Spec).length === 0 && addressesOf(spec).length > 0;
    const refusal = isFirst ? await refusalOf(spec) : "";
    const { [FIXED_ADDRESSES_LABEL]: _, ...Labels } = spec.Labels ?? {};
    if (refusal === "" || (await refusalOf({ ...spec, Labels })) !== "") {
      services.push(one);
      continue;
    }
    onWarning(`${goesOn(name)}: ${refusal}`);
    const changes = one.changes.filter(({ Field }) => Field !== `Labels.${FIXED_ADDRESSES_LABEL}`);
    services.push({ ...one, spec: { ...spec, Labels }, changes });
  }
  return services;
}
