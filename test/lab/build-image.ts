/** `npm run lab:image [-- ENGINE… | old-tools]`: builds the machine images that are missing, or the old tools. */
import { buildImage, ENGINE, engineOf } from "./image.ts";
import { oldTools } from "./old-tools.ts";

if (process.argv[2] === "old-tools") {
  console.log(oldTools());
  process.exit();
}

const wanted = process.argv.slice(2).map(engineOf);
for (const engine of wanted.length > 0 ? wanted : [ENGINE]) {
  const version = buildImage(engine);
  console.log(version);
  // Packages of Debian's testing suite change over time.
  if (!version.includes(` ${engine}.`))
    console.error(`warning: the tests expect Engine ${engine}; update test/lab/image.ts`);
}
