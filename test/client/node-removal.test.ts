import assert from "node:assert/strict";
import type { Api, Call } from "../../client/api.ts";
import { readRemovalEffects } from "../../client/calls/node-removal.ts";
import { MINUTE, service, task } from "../fakes/lists.ts";

describe("the effects of a node's removal", () => {
  /** The service db has a directory on the node, and so has wiki, which has opted out of waiting. */
  function effectsIn(Swarm: object) {
    const Mounts = [{ Type: "bind", Source: "/srv/data", Target: "/data" }];
    const leaving = { "skep.volume": "start-empty" };
    const services = Object.entries({ db: {}, wiki: leaving }).map(([name, Labels]) => {
      const plain = service(name);
      return {
        ...plain,
        Spec: { ...plain.Spec, Labels, TaskTemplate: { ContainerSpec: { Mounts } } },
      };
    });
    const answers: Readonly<Record<string, unknown>> = {
      "/services": services,
      "/nodes/w1": { ID: "w1" },
      "/tasks": services.map(({ ID }) =>
        task("running", MINUTE, { ServiceID: ID, NodeID: "w1", Slot: 1 }),
      ),
      "/info": { Swarm },
    };
    const request = ({ path }: Call): Promise<unknown> => Promise.resolve(answers[path]);
    return readRemovalEffects({ request } as Api, "w1", []);
  }

  it("promise no wait unless the managers report that policy, or have it in the spec", async () => {
    const waiting = async (Swarm: object) =>
      (await effectsIn(Swarm)).outcomes.map((text) => text.includes("does not start"));
    assert.deepEqual(await waiting({}), [false, false]);
    assert.deepEqual(await waiting({ VolumePolicy: "start-empty" }), [false, false]);
    const Cluster = { Spec: { Labels: { "skep.volume-policy": "wait" } } };
    assert.deepEqual(await waiting({ Cluster }), [true, true]);
  });

  it("have one outcome for each service with a directory there, apart from the advice", async () => {
    const { outcomes, lines } = await effectsIn({ VolumePolicy: "wait" });
    assert.deepEqual(outcomes, [
      "Service db does not start until it has its data in /srv/data again.",
      "Service wiki starts on another node without its data in /srv/data.",
    ]);
    assert.match(lines.join("\n"), /^Service db .*\n {2}For that, .*\n {2}.*\nService wiki .*$/);
  });
});
