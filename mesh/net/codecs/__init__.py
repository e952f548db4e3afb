"""Codecs: programs that give the bytes of strangers to codec libraries, and the sandbox in which they run."""
