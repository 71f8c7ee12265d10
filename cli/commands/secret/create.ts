import { invalid } from "../../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { toMap } from "../../flags/fields.ts";
import { listFlag, textFlag } from "../../flags/option.ts";
import type { SecretKind } from "../../render/secret-rows.ts";
import { send } from "../../../client/api.ts";
import type { BodyOf } from "../../../contract/routes/table.ts";

interface CreateFlags {
  readonly driver?: string;
  readonly label?: readonly string[];
  readonly templateDriver?: string;
}

export function addSecretCreate(parent: SwarmCommand, context: Context, kind: SecretKind): void {
  const command = parent
    .command("create")
    .description(`Create a ${kind} from a file or STDIN as content`)
    .argument(kind.toUpperCase())
    .argument(kind === "secret" ? "[file|-]" : "file|-")
    .addOption(listFlag("l,label", `Labels of the ${kind}`))
    .addOption(textFlag("template-driver", "Template driver"));
  if (kind === "secret") command.addOption(textFlag("d,driver", "Secret driver"));
  command.action(async (name: string, file: string | undefined, flags: CreateFlags) => {
    const body = await requestBody(name, file, flags, context);
    const api = await apiOf(command, context);
    const { ID } = await send(api, `POST /${kind}s/create`, { body });
    context.out.write(`${ID}\n`);
  });
}

async function requestBody(
  name: string,
  file: string | undefined,
  flags: CreateFlags,
  context: Context,
): Promise<BodyOf<"POST /secrets/create">> {
  if (flags.driver !== undefined && file !== undefined)
    throw invalid("a secret with a driver takes no file: the driver provides its value");
  if (flags.driver === undefined && file === undefined)
    throw invalid("name the file with the content, or - for standard input");
  return {
    Name: name,
    Labels: toMap(flags.label ?? []),
    ...(file === undefined ? {} : { Data: (await context.readFile(file)).toString("base64") }),
    ...(flags.driver === undefined ? {} : { Driver: { Name: flags.driver } }),
    ...(flags.templateDriver === undefined ? {} : { Templating: { Name: flags.templateDriver } }),
  };
}
