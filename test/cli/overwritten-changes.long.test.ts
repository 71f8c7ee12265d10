import assert from "node:assert/strict";
import { send, type Api } from "../../client/api.ts";
import type { StackRequest } from "../../contract/api/stack-types.ts";
import { assertMentions } from "../assert-error.ts";
import { openReleaseRig, QUICK, type ReleaseRig } from "./release-rig.ts";

const web = (tag: number, env = "") =>
  `  web: { image: "web:${tag}", environment: [${env}], deploy: { ${QUICK} } }\n`;

function bodyOf(services: string): StackRequest {
  const Files = [{ Path: "file", Data: btoa(`services:\n${services}`) }];
  return { Files, ComposeFiles: ["file"], ResolveImage: "never" };
}

describe("a deployment after somebody else's change", function () {
  this.timeout(30_000);
  let rig: ReleaseRig;
  let colleague: Api;

  beforeEach(async () => {
    rig = await openReleaseRig();
    colleague = await rig.as("operator");
    await rig.deploy(web(1));
  });
  afterEach(() => rig.close());

  const deployAsColleague = (services: string) =>
    send(colleague, "POST /skep/v1/stacks/:name", { name: "app", body: bodyOf(services) });

  /** The revisions that a deployment by the first person would overwrite. */
  async function overwritten(services: string): Promise<readonly string[]> {
    const text = await rig.deploy(services, 0, "--plan");
    return [...text.matchAll(/loses what .* \(revision (\d+)\): (.*)/g)].map(
      ([, revision, fields]) => `${revision} ${fields}`,
    );
  }

  it("says who has changed what, goes on in a script, and says it only once", async () => {
    await deployAsColleague(web(2, "DEBUG=1"));
    assert.deepEqual(await overwritten(web(1)), ["2 Env DEBUG, Image"]);
    assert.deepEqual(await overwritten(web(2, "DEBUG=1, OTHER=1")), []);
    const { Name } = await send(colleague, "GET /skep/v1/whoami");
    assertMentions(await rig.deploy(web(1)), `what ${Name} changed`);
    assert.deepEqual(await overwritten(web(1)), []);
    assert.deepEqual(await overwritten(web(3)), []);
  });

  it("needs a yes on a terminal", async () => {
    await rig.swarm("service update -d --env-add DEBUG=1 app_web");
    assert.deepEqual(await overwritten(web(1)), []);
    const body = bodyOf(web(1));
    const plan = await send(colleague, "POST /skep/v1/stacks/:name/plan", { name: "app", body });
    assert.deepEqual(
      "Effects" in plan && plan.Effects.map(({ Action, Weight }) => [Action, Weight]),
      [["overwrite", "risky"]],
    );
  });

  it("says nothing about a change that the person has deployed since, unless it is undone", async () => {
    await deployAsColleague(web(2));
    await rig.deploy(web(2, "OTHER=1"));
    assert.deepEqual(await overwritten(web(3, "OTHER=1")), []);
    assert.deepEqual(await overwritten(web(1, "OTHER=1")), ["2 Image"]);
  });
});
