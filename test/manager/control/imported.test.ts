import { make, type Fields } from "../../../proto/codec.ts";
import type { Imported, ServiceSpec } from "../../../proto/generated.ts";
import { aServiceSpec, ControlHarness, refused } from "./harness.ts";

describe("control: imported services", () => {
  let harness: ControlHarness;
  beforeEach(() => void (harness = new ControlHarness()));
  const create = (spec: ServiceSpec, imported: Fields<Imported>) =>
    harness.api.createService({ spec, imported: make("Imported", imported) }, harness.call);

  it("name only nodes of the swarm", () =>
    refused(create(aServiceSpec("web"), { slotNodes: ["", "gone"] }), "invalid", /gone/));

  it("have slots only if they are replicated", () => {
    const spec = aServiceSpec("web", { mode: "global", global: {} });
    return refused(create(spec, { slotNodes: [""] }), "invalid", /replicated/);
  });

  it("have completions only if they are jobs", () =>
    refused(create(aServiceSpec("web"), { completions: { value: 1 } }), "invalid", /only a job/));
});
