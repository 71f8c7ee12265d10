import assert from "node:assert/strict";
import { seemsToHaveBuildKit } from "../../lib/buildkit.ts";

describe("a machine's BuildKit", () => {
  it("is part of Docker before 23, and else needs the plugin", () => {
    const versions = ["20.10.24+dfsg1", "28.2.2", "4.9.3"];
    const having = (file: string) =>
      versions.map((version) => seemsToHaveBuildKit(version, (path) => path === file));
    assert.deepEqual(having(""), [true, false, false]);
    assert.deepEqual(having("/usr/libexec/docker/cli-plugins/docker-buildx"), [true, true, true]);
  });
});
