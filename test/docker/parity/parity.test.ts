import assert from "node:assert/strict";
import { SystemCluster } from "../../system/cluster.ts";
import { REFERENCE, useEngine } from "../engine.ts";
import { EACH_FIELD } from "./cases/fields.ts";
import { LIFE, LOCAL, MODES } from "./cases/life.ts";
import { BODIES, CONTENT_TYPES, FILTER_SHAPES, NAMES, QUERIES } from "./cases/malformed.ts";
import { INIT, LEAVING, NODES, OUTSIDE, SWARM } from "./cases/membership.ts";
import { NETWORKS, payloads } from "./cases/objects.ts";
import { FIELDS, PORTS, REFUSED } from "./cases/services.ts";
import { EACH_VERSION, OTHER_VERSIONS } from "./cases/versions.ts";
import { CLUSTER_VOLUMES } from "./cases/volumes.ts";
import { play, type Player } from "./play.ts";

/**
 * A table of requests that are sent to both Docker and Skep: statuses, bodies and errors must be the same.
 * docs/docker.md lists the intended differences.
 */
describe("Skep compared with Docker", function () {
  this.timeout(180_000);
  const reference = useEngine({ version: REFERENCE });
  const local = useEngine({ version: REFERENCE });
  const cluster = new SystemCluster();
  let docker: Player;
  let skep: Player;

  before(async function () {
    this.timeout(60_000);
    const flags = ["--runtime", "docker", "--docker-host", local().host];
    const { socket } = await cluster.add("m1", flags);
    // Docker is alone in its network namespace, Skep is not.
    docker = {
      socketPath: reference().host.replace("unix://", ""),
      learned: new Map([["listen", "127.0.0.1:2377"]]),
    };
    skep = { socketPath: socket, learned: new Map([["listen", "127.0.0.1:0"]]) };
  });
  after(async function () {
    this.timeout(60_000);
    await cluster.remove();
  });

  for (const [name, steps] of [
    ["outside of a swarm", OUTSIDE],
    ["making a swarm", INIT],
    ["the swarm's settings", SWARM],
    ["nodes", NODES],
    ["every version of the API", EACH_VERSION],
    ["versions that the engine does not speak", OTHER_VERSIONS],
    ["malformed bodies", BODIES],
    ["content types", CONTENT_TYPES],
    ["filters of every shape", FILTER_SHAPES],
    ["names, methods and paths", NAMES],
    ["queries", QUERIES],
    ["secrets", payloads("secret")],
    ["configs", payloads("config")],
    ["networks", NETWORKS],
    ["cluster volumes", CLUSTER_VOLUMES],
    ["services that are refused", REFUSED],
    ["every field of a service", FIELDS],
    ["other values in every field of a service", EACH_FIELD],
    ["published ports", PORTS],
    ["the life of a service", LIFE],
    ["jobs, global services and failures", MODES],
    ["what the local engine answers", LOCAL],
    ["leaving", LEAVING],
  ] as const)
    it(name, async () => {
      const differences = await play(steps, docker, skep);
      assert.equal(differences.length, 0, differences.join("\n\n"));
    });
});
