import type { Api } from "../../../client/api.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import { networkNames } from "../../../client/calls/networks.ts";
import { readService } from "../../../client/calls/services.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { serviceText } from "../../render/service-text.ts";
import { addInspect } from "../../verbs/inspect.ts";

export function addServiceInspect(parent: SwarmCommand, context: Context): void {
  const pretty = async (service: Service, api: Api): Promise<string> =>
    serviceText(service, await networkNames(api, [service.Spec]));
  addInspect(parent, context, "service", (api, name) => readService(api, name, true), pretty);
}
