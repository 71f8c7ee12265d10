/** Sites that are given beside the files, with `swarm up --https`. A stack remembers them, so that a later deployment keeps them. */
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { invalid } from "../../lib/errors.ts";
import { HTTPS_LABEL, SITES } from "../../contract/options/sites.ts";
import type { Stack } from "../compose/load.ts";
import { serviceNameOf } from "../compose/objects.ts";

/** The value of `skep.https` that came from the command line. */
const GIVEN_LABEL = "com.docker.stack.https";

/** Reads entries like `web=shop.example.com:8000`. Returns the label for each service by its name; empty removes its sites. */
export function givenSites(
  { name, services }: Stack,
  entries: readonly string[],
): ReadonlyMap<string, string> {
  const given = new Map<string, string>();
  for (const entry of entries) {
    const [, key = "", text = ""] = /^([^=]+)=(.*)$/.exec(entry) ?? [];
    const spec = services.find(({ Name }) => Name === serviceNameOf(name, key));
    if (!spec?.Name)
      throw invalid(
        `--https ${entry} names no service of the file: write it like web=shop.example.com:8000`,
      );
    if (spec.Labels?.[HTTPS_LABEL])
      throw invalid(
        `service ${key} has ${HTTPS_LABEL} in its file: change that instead of --https`,
      );
    const sites = [given.get(spec.Name), text].filter(Boolean).join(",");
    given.set(spec.Name, sites && SITES.format(SITES.parse(sites)));
  }
  return given;
}

export function withGivenSites(
  spec: ServiceSpec,
  live: ServiceSpec | undefined,
  given: string | undefined,
): ServiceSpec {
  const sites = given ?? live?.Labels?.[GIVEN_LABEL];
  if (!sites || spec.Labels?.[HTTPS_LABEL]) return spec;
  return { ...spec, Labels: { ...spec.Labels, [HTTPS_LABEL]: sites, [GIVEN_LABEL]: sites } };
}
