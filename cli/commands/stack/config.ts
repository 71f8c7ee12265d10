import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { readStack, type StackSource } from "../../stack/read-stack.ts";
import { addSourceFlags } from "./deploy.ts";

/** `swarm stack config`: prints what `deploy` would send, without the content of secrets. */
export function addStackConfig(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("config")
    .description("Check Compose files, and print the services that they describe")
    .argument("[STACK]");
  addSourceFlags(command).action(async (name: string | undefined, flags: StackSource) => {
    const { services, networks, secrets, configs } = await readStack(name ?? "", flags, context, {
      unnamed: "stack",
    });
    const text = {
      Services: services,
      Networks: networks.filter(({ isExternal }) => !isExternal).map(({ create }) => create),
      Secrets: secrets.map((secret) => secret.name),
      Configs: configs.map((config) => config.name),
    };
    context.out.write(`${JSON.stringify(text, null, 2)}\n`);
  });
}
