/** Generates `.env` files and texts with variables, valid and not. */
import * as fc from "fast-check";
import { stringify } from "yaml";
import type { Project } from "./compare.ts";

const NAMES = ["A", "B", "C"];

const joined = (part: fc.Arbitrary<string>, maxLength: number, by = "") =>
  fc.array(part, { maxLength }).map((parts) => parts.join(by));

const variable = fc.constantFrom(...NAMES, "SET", "EMPTY", "UNSET");
const word = fc.constantFrom("pa", "Word9", "é", " ", "-", ":", "=", "/", "#", " # ", "$$", "$2y");
const { template } = fc.letrec<{ template: string; part: string }>((tie) => ({
  template: joined(tie("part"), 3),
  part: fc.oneof(
    { maxDepth: 3 },
    word,
    variable.map((name) => `$${name}`),
    variable.map((name) => `\${${name}}`),
    fc.constant("{a}"),
    fc
      .tuple(variable, fc.constantFrom(":-", "-", ":+", "+"), tie("template"))
      .map(([name, operator, operand]) => `\${${name}${operator}${operand}}`),
  ),
}));
const oddity = fc.oneof(
  fc.constantFrom(...String.raw`\n \t \d \\ \$ \" \' \0101 \x`.split(" ")),
  fc.constantFrom("\n", "\t#", "$", "${", "${UNSET:?no}", "${SET?no}", "}", '"', "'"),
);
const value = joined(fc.oneof({ arbitrary: template, weight: 4 }, oddity), 3);
const assignment = fc
  .tuple(
    fc.constantFrom("", "", "export ", "  "),
    fc.constantFrom(...NAMES),
    fc.constantFrom("=", "=", " = ", ": "),
    fc.constantFrom("", '"', "'"),
    value,
    fc.constantFrom("", "", " ", " # comment"),
  )
  .map(
    ([before, name, sign, quote, text, after]) =>
      before + name + sign + quote + text + quote + after,
  );
const dotEnv = joined(
  fc.oneof({ arbitrary: assignment, weight: 6 }, fc.constantFrom("", "# A=1", "SET")),
  4,
  "\n",
);

const labelsOf = (text: string) => ({
  text,
  ...Object.fromEntries(NAMES.map((name) => [name, `\${${name}-unset}`])),
});

/** The same text as `.env`, and as an `env_file`. */
export const projectsWithVariables: fc.Arbitrary<Project> = fc
  .tuple(dotEnv, template, fc.constantFrom(".env", "a.env"))
  .map(([env, text, file]) => ({
    folder: {
      [file]: `${env}\n`,
      "compose.yaml": stringify({
        services: { web: { image: "x", labels: labelsOf(text), env_file: file } },
      }),
    },
  }));
