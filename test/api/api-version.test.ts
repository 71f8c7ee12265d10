import assert from "node:assert/strict";
import { splitVersion, toldVersions, withVersion } from "../../api/api-version.ts";

const DEBIAN = { min: 1012, max: 1041 };
const MODERN = { min: 1044, max: 1052 };
const LATEST = { min: 1040, max: 1056 };

describe("API versions", () => {
  it("are advertised only if both the swarm API and the engine support them", () => {
    assert.deepEqual(toldVersions(undefined), { min: 1024, max: 1055 });
    assert.deepEqual(toldVersions(DEBIAN), DEBIAN);
    assert.deepEqual(toldVersions(MODERN), MODERN);
    assert.deepEqual(toldVersions(LATEST), { min: 1040, max: 1055 });
    assert.deepEqual(toldVersions({ min: 1060, max: 1070 }), { min: 1055, max: 1055 });
  });

  it("are accepted if either the swarm API or the engine supports them", () => {
    const isAccepted = (text: string, engine: typeof DEBIAN | undefined): boolean => {
      try {
        return splitVersion(`/v${text}/nodes`, engine).path === "/nodes";
      } catch {
        return false;
      }
    };
    const all = ["1.11", "1.12", "1.24", "1.55", "1.56", "1.57"];
    const accepted = (engine: typeof DEBIAN | undefined) =>
      all.filter((text) => isAccepted(text, engine));
    assert.deepEqual(accepted(undefined), ["1.24", "1.55"]);
    assert.deepEqual(accepted(DEBIAN), ["1.12", "1.24", "1.55"]);
    assert.deepEqual(accepted(MODERN), ["1.24", "1.55"]);
    assert.deepEqual(accepted(LATEST), ["1.24", "1.55", "1.56"]);
  });

  it("are parsed as in Docker, and rejected with the advertised range", () => {
    assert.deepEqual(splitVersion("/nodes", DEBIAN), { version: undefined, path: "/nodes" });
    assert.equal(splitVersion("/v1.41.7/nodes", DEBIAN).version, 1041);
    assert.equal(splitVersion("/v01.041/nodes", DEBIAN).version, 1041);
    assert.deepEqual(splitVersion("/vX/nodes", DEBIAN), { version: undefined, path: "/vX/nodes" });
    assert.throws(
      () => splitVersion("/v1/x", DEBIAN),
      /version 1 is too old.* API version is 1.12,/,
    );
    assert.throws(() => splitVersion("/v2.0/x", DEBIAN), /version 2.0 is too new.* is 1.41$/);
  });

  it("are replaced by the nearest version that the engine supports", () => {
    const sent = (path: string, engine: typeof DEBIAN): string => withVersion(path, engine);
    assert.equal(sent("/v1.50/info?x=1", DEBIAN), "/v1.41/info?x=1");
    assert.equal(sent("/v1.30/info", MODERN), "/v1.44/info");
    assert.equal(sent("/info", MODERN), "/info");
  });
});
