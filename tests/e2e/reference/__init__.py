"""Generates the manual's reference pages. `test_reference.py` compares them with the committed ones, or writes them."""
