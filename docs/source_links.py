"""An mdBook preprocessor. The book holds only docs/, so a link to another file of the repository becomes that file's path."""

import json
import posixpath
import re
import sys

LINK = re.compile(r"\[([^\[\]]+)\]\((\.\./[^)#]+)[^)]*\)")


def rewrite(link, page):
    text, target = link.groups()
    path = posixpath.normpath(posixpath.join("docs", posixpath.dirname(page), target)).removesuffix("/mod.rs")
    if path.startswith("docs/"):
        return link[0]
    text_is_a_path = text.startswith("`") and text.strip("`") in path
    return f"`{path}`" if text_is_a_path else f"{text} (`{path}`)"


def rewrite_chapters(items):
    for chapter in (item["Chapter"] for item in items if "Chapter" in item):
        chapter["content"] = LINK.sub(lambda link: rewrite(link, chapter["path"]), chapter["content"])
        rewrite_chapters(chapter["sub_items"])


# mdBook first asks `supports RENDERER`, and takes the exit code 0 for a yes.
if sys.argv[1:2] != ["supports"]:
    _context, book = json.load(sys.stdin)
    rewrite_chapters(book["items"])
    json.dump(book, sys.stdout)
