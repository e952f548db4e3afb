"""The matrix: shows made by real encoders, and judges that look at and listen to what real players make of them."""
