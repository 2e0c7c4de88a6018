/**
 * Formats the results of ESLint like those of a compiler, with one line for each finding.
 * @param {import("eslint").ESLint.LintResult[]} results
 */
export default function format(results) {
  return results.flatMap(file => file.messages.map(m => `${file.filePath}:${m.line}: ${m.message} (${m.ruleId})`)).join("\n");
}
