// Usage: node deploy-stack.mjs NAME compose.yaml
import { Client } from "skep";

const [name, ...files] = process.argv.slice(2);
const client = await Client.open({ onWarning: console.warn });

const stack = await client.loadStack(files, { name });
const deployed = await client.deployStack(stack, {
  onStep: (step) => console.log(step.Action, step.Kind, step.Name),
});

for (const service of await client.waitForStack(deployed)) {
  console.log(service.name, service.state, service.reason);
  if (service.state !== "running") process.exitCode = 1;
}
