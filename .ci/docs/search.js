
// Added to the site's search, which knows only words of Latin letters: finds all others, such as 分布式锁, anywhere in the text. Pages with
// them in the heading come first, and then those that have them most often.
{
  const { prototype } = window.elasticlunr.Index
  const searchWords = prototype.search
  const count = (text, part) => text.split(part).length - 1
  prototype.search = function (text, options) {
    if (!/\P{ASCII}/u.test(text)) return searchWords.call(this, text, options)
    const parts = text.trim().split(/\s+/)
    const score = ({ title, body }) => Math.min(...parts.map((part) => 10 * count(title, part) + count(body, part)))
    return Object.entries(this.documentStore.docs)
      .map(([ref, doc]) => ({ ref, doc, score: score(doc) }))
      .filter((result) => result.score > 0)
      .sort((one, other) => other.score - one.score)
  }
}
