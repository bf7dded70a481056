"""`forebay channel`: a replacement for innfeed that forwards articles from innd to an outfeed."""
