import { readNode } from "../../../client/calls/nodes.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { whatIfText } from "../../render/forecast-text.ts";
import { addAnswerFlags, printAnswer, type AnswerFlags } from "../../verbs/answer.ts";
import { send } from "../../../client/api.ts";

interface WhatIfFlags extends AnswerFlags {
  readonly down: readonly string[];
}

export function addNodeWhatIf(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("what-if")
    .description("Show which services would survive the loss of nodes")
    .requiredOption("--down <node...>", "Nodes that go down");
  addAnswerFlags(command).action(async ({ down, ...flags }: WhatIfFlags) => {
    const api = await apiOf(command, context);
    const ids: string[] = [];
    for (const name of down) ids.push((await readNode(api, name)).ID);
    const query = { down: ids };
    const loss = await send(api, "GET /skep/v1/nodes/what-if", { query });
    printAnswer(loss, flags, whatIfText, context);
  });
}
