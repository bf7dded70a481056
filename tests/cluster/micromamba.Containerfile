# A stand-in for the official micromamba image.
FROM scratch
COPY micromamba /bin/
