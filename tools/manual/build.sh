#!/usr/bin/env bash
# `npm run manual [-- DIRECTORY]`: builds the manual as a searchable site, in site/ by default. A broken link fails it.
set -euo pipefail
cd "$(dirname "$0")/../.."
command -v mkdocs >/dev/null || { echo "mkdocs is missing: install mkdocs-material 9, from conda-forge or PyPI" >&2 && exit 1; }
site=$(realpath -m "${1:-site}")
# MkDocs empties its directory.
[ -z "$(ls -A "$site" 2>/dev/null)" ] || [ -f "$site/search/search_index.json" ] || { echo "$site has other files: name a new directory" >&2 && exit 1; }
SKEP_PAGES=$(mktemp -d)
export SKEP_PAGES
trap 'rm -rf "$SKEP_PAGES"' EXIT
# The pages link to files all over the checkout, and keep their places.
git ls-files -z '*.md' LICENSE docs contrib 'proto/*.proto' tools/demo/compose.yaml contract/routes lib/errors.ts test/docs/security-claims.ts |
  xargs -0 cp --parents --target-directory "$SKEP_PAGES"
mkdocs build --strict --config-file tools/manual/mkdocs.yml --site-dir "$site"
