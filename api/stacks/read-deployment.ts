/** Turns a request into the planner's input. */
import type { Decoded } from "../route-input.ts";
import { registryAt } from "../../contract/api/image.ts";
import type { RegistryLogin, StackRequest } from "../../contract/api/stack-types.ts";
import { checkServiceCount } from "../../contract/stack-changes.ts";
import { invalid } from "../../lib/errors.ts";
import { dataChoices } from "../../manager/stacks/planner/answers.ts";
import type { Deployment } from "../../manager/stacks/planner/deployment.ts";

export interface StackCall {
  readonly name: string;
  readonly body: Decoded<StackRequest>;
  readonly isPlan: boolean;
}

function loginsIn({ RegistryAuths }: Decoded<StackRequest>): ReadonlyMap<string, RegistryLogin> {
  return new Map(
    RegistryAuths.map(({ serveraddress, ...login }) => [
      registryAt(serveraddress),
      Object.fromEntries(Object.entries(login).filter(([, text]) => text !== "")),
    ]),
  );
}

/**
 * @param read reads the project, the files or the edit in the request
 * @throws SwarmError `invalid` with the errors in the files; `exhausted` if they have too many services
 */
export function readDeployment(
  { name, body, isPlan }: StackCall,
  read: () => Pick<Deployment, "stack"> & Partial<Pick<Deployment, "edit">>,
): Deployment {
  if (!body.Base && (body.Revert || body.Unset)) throw invalid("Revert and Unset need Base");
  if (body.OneOff && !body.Local) throw invalid("OneOff needs Local");
  const { stack, edit } = read();
  // An edit writes only the services that it changes.
  if (!edit?.base) checkServiceCount(name, stack.services.length);
  const { data, shared = [] } = dataChoices(Object.entries(body.Data));
  return {
    stack,
    edit,
    isPlan,
    local: body.Local,
    resolveImage: body.ResolveImage || (edit?.base ? "changed" : "always"),
    logins: loginsIn(body),
    planned: body.Planned || undefined,
    consent: body.Consent || (body.Planned ? "plan" : "none"),
    oneOff: body.OneOff || undefined,
    noRecreate: body.NoRecreate,
    prune: body.Prune,
    sparesInactive: body.SparesInactive,
    changesMode: body.ChangesMode,
    https: body.Https,
    httpsOptions: body.HttpsOptions,
    handOver: body.HandOver,
    handsOverRenamed: body.HandsOverRenamed,
    data,
    shared: [...shared, ...body.Shared],
  };
}
