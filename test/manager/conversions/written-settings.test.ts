import assert from "node:assert/strict";
import { writtenIn } from "../../../manager/conversions/written-settings.ts";

const LABEL = "skep.backup.schedule";

describe("the settings in the files that an earlier version has kept", () => {
  it("belong to the services that have them, also through an anchor or a list", () => {
    const file = `
x-saved: &saved { deploy: { labels: { ${LABEL}: "@daily" } } }
services:
  db: { <<: *saved }
  cache: { deploy: { labels: ["${LABEL}=@daily"] } }
  web: { image: app } # has no ${LABEL}
`;
    const isWritten = writtenIn([file], []);
    assert.deepEqual(
      ["db", "cache", "web"].map((key) => isWritten(key, LABEL)),
      [true, true, false],
    );
  });

  it("count for a service that comes from another file, if any file mentions them", () => {
    const file = "services: { db: { extends: { file: base.yaml, service: db } } }";
    assert.equal(writtenIn([file], [`${LABEL}: x`])("db", LABEL), true);
    assert.equal(writtenIn([file], [`${LABEL}: x`])("included", LABEL), true);
    assert.equal(writtenIn([file], ["image: x"])("db", LABEL), false);
  });
});
