import assert from "node:assert/strict";
import { make } from "../../proto/codec.ts";
import { authOf, registryAuthFor } from "../../model/registry-logins.ts";

describe("registry logins of a task with several images", () => {
  it("go only to their own registries", () => {
    const logins = { username: "a", others: { "b.example": { username: "b" } } };
    const registryAuth = Buffer.from(JSON.stringify(logins)).toString("base64url");
    const main = make("ContainerSpec", { image: "a.example/app", registryAuth });
    const images = ["a.example/proxy", "b.example/proxy", "c.example/proxy", "nginx"];
    assert.deepEqual(
      images.map((image) => authOf(registryAuthFor(image, main))),
      [{ username: "a" }, { username: "b" }, undefined, undefined],
    );
  });
});
