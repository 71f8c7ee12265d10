/** Generates the OpenAPI document and the API reference from the route table. */
import fs from "node:fs";
import path from "node:path";
import { documentOf } from "./document.ts";
import { referenceOf } from "./reference.ts";
import { readRows } from "./schemas.ts";

const ROOT = path.join(import.meta.dirname, "../..");

/** The contents of the generated files, by path. */
export function generate(): ReadonlyMap<string, string> {
  const document = documentOf(readRows(path.join(ROOT, "contract/routes/skep.ts")));
  return new Map([
    [path.join(ROOT, "contract/routes/openapi.json"), `${JSON.stringify(document, null, 1)}\n`],
    [path.join(ROOT, "docs/api-reference.md"), referenceOf(document)],
  ]);
}

if (process.argv[1] === import.meta.filename)
  for (const [file, text] of generate()) fs.writeFileSync(file, text);
