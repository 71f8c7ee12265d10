import { readKeptFiles } from "../../../client/stack/kept-files.ts";
import { textOf } from "../../../lib/text-file.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";

/** `swarm stack cat`: several files become several YAML documents, which `deploy` merges in the same way. */
export function addStackCat(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("cat")
    .description("Print the Compose files that a stack was deployed from")
    .argument("STACK");
  command.action(async (name: string) => {
    const files = await readKeptFiles(await apiOf(command, context), name);
    const texts = files.map(({ Path, Data }) => textOf(Buffer.from(Data, "base64"), Path));
    context.out.write(
      texts.map((text) => (text.endsWith("\n") ? text : `${text}\n`)).join("---\n"),
    );
  });
}
