# Switched off for now, and saved without a final newline.
# - uri: http://weir.example/a