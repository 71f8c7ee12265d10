import { send } from "../../../client/api.ts";
import type { LoadScaling } from "../../../contract/api/skep-types.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { scaleText } from "../../render/scale-text.ts";
import { addAnswerFlags, printAnswer, type AnswerFlags } from "../../verbs/answer.ts";

export function addServiceAutoscale(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("autoscale")
    .readOnly()
    .description("Show the autoscaler's current decision, its reason and recent scaling events")
    .argument("SERVICE");
  addAnswerFlags(command).action(async (name: string, flags: AnswerFlags) => {
    const api = await apiOf(command, context);
    const scaling = await send(api, "GET /skep/v1/services/:id/autoscale", { id: name });
    const toText = (answer: LoadScaling): string => scaleText(name, answer, context.clock.now());
    printAnswer(scaling, flags, toText, context);
  });
}
